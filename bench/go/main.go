// A closed-loop load generator on etcd's Go client, run by ../throughput.ts.
//
// After the warm-up it prints "warm" and waits for a byte on standard input. It then measures, prints
// the request rate and latency percentiles as JSON, and keeps its connections until standard input
// closes, so that their counters can be read. It exits with an error if any request fails.
package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const (
	keyCount = 10_000
	timeout  = 3 * time.Minute
)

var (
	endpoints   = flag.String("endpoints", "", "comma-separated client URLs, used round-robin")
	method      = flag.String("method", "put", "put, get for a linearizable read of one key, or local-get")
	clients     = flag.Int("clients", 1, "requests in flight")
	connections = flag.Int("connections", 1, "connections to each endpoint")
	warmUp      = flag.Int("warm-up", 0, "requests before the measurement")
	requests    = flag.Int("requests", 1_000, "requests that are measured")
	valueBytes  = flag.Int("value-bytes", 256, "size of each value")
	caFile      = flag.String("cacert", "", "CA certificate that signed the servers' certificates")
	certFile    = flag.String("cert", "", "client certificate")
	keyFile     = flag.String("key", "", "key of the client certificate")
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// connect returns a client that is already connected, so that handshakes are not timed.
func connect(ctx context.Context) *clientv3.Client {
	config := clientv3.Config{Endpoints: strings.Split(*endpoints, ","), Logger: zap.NewNop()}
	var err error
	if *caFile != "" {
		files := transport.TLSInfo{TrustedCAFile: *caFile, CertFile: *certFile, KeyFile: *keyFile}
		config.TLS, err = files.ClientConfig()
		check(err)
	}
	client, err := clientv3.New(config)
	check(err)
	// The balancer skips endpoints that are still connecting.
	for members := map[uint64]bool{}; len(members) < len(config.Endpoints); {
		response, err := client.Get(ctx, "bench", clientv3.WithSerializable())
		check(err)
		members[response.Header.MemberId] = true
	}
	return client
}

// request returns the function that sends request number i.
func request(ctx context.Context, first *clientv3.Client) func(*clientv3.Client, int) error {
	random := make([]byte, *valueBytes)
	rand.Read(random)
	value := string(random)
	switch *method {
	case "put":
		return func(client *clientv3.Client, i int) error {
			_, err := client.Put(ctx, fmt.Sprintf("bench/%08d", i%keyCount), value)
			return err
		}
	case "get", "local-get":
		var options []clientv3.OpOption
		if *method == "local-get" {
			options = append(options, clientv3.WithSerializable())
		}
		_, err := first.Put(ctx, "bench", value)
		check(err)
		// Requests go round-robin, so these make every member apply the put before a local get.
		for range strings.Split(*endpoints, ",") {
			_, err = first.Get(ctx, "bench")
			check(err)
		}
		return func(client *clientv3.Client, _ int) error {
			response, err := client.Get(ctx, "bench", options...)
			if err == nil && (len(response.Kvs) != 1 || string(response.Kvs[0].Value) != value) {
				return fmt.Errorf("get returned the wrong value at revision %d", response.Header.Revision)
			}
			return err
		}
	}
	log.Fatalf("unknown method %q: use put, get or local-get", *method)
	return nil
}

// run sends count requests and returns their latencies.
func run(pool []*clientv3.Client, send func(*clientv3.Client, int) error, count int) []time.Duration {
	latencies := make([]time.Duration, count)
	var sent atomic.Int64
	var workers sync.WaitGroup
	for worker := range *clients {
		workers.Go(func() {
			for i := int(sent.Add(1)) - 1; i < count; i = int(sent.Add(1)) - 1 {
				start := time.Now()
				check(send(pool[worker%len(pool)], i))
				latencies[i] = time.Since(start)
			}
		})
	}
	workers.Wait()
	return latencies
}

func main() {
	flag.Parse()
	ctx, cancel := context.WithCancel(context.Background())
	// Not a deadline on the context, which would add a header to every request.
	time.AfterFunc(timeout, cancel)
	pool := make([]*clientv3.Client, *connections)
	for i := range pool {
		pool[i] = connect(ctx)
	}
	send := request(ctx, pool[0])

	run(pool, send, *warmUp)
	fmt.Println("warm")
	_, err := os.Stdin.Read(make([]byte, 1))
	check(err)
	start := time.Now()
	latencies := run(pool, send, *requests)
	elapsed := time.Since(start)

	slices.Sort(latencies)
	percentileMs := func(percent int) float64 {
		return latencies[len(latencies)*percent/100].Seconds() * 1_000
	}
	check(json.NewEncoder(os.Stdout).Encode(map[string]float64{
		"perSecond": float64(*requests) / elapsed.Seconds(),
		"p50Ms":     percentileMs(50),
		"p99Ms":     percentileMs(99),
	}))
	_, err = io.Copy(io.Discard, os.Stdin)
	check(err)
}
