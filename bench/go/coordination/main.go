// Loads of watches and locks on etcd's Go client, run by ../../coordination.ts and
// ../../connections.ts.
//
// It mirrors ../../support/coordination_load.ts, which describes the loads and the protocol.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"
)

type load struct {
	Kind, Key                            string
	Connections, Callers, Writers, Count int
	Revision                             int64
	AddsPings                            bool
}

var (
	urls  = os.Args[1:]
	input = bufio.NewScanner(os.Stdin)
	value = strings.Repeat("v", 256)
	// The sockets of the load "tabs", which it closes to make their clients reconnect.
	sockets sync.Map
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](result T, err error) T {
	check(err)
	return result
}

func times(count int, run func(int)) {
	var group sync.WaitGroup
	for i := range count {
		group.Go(func() { run(i) })
	}
	group.Wait()
}

func inBatches(count int, run func(int)) {
	const size = 50
	for from := 0; from < count; from += size {
		times(min(size, count-from), func(i int) { run(from + i) })
	}
}

func dialAndRecord(ctx context.Context, address string) (net.Conn, error) {
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err == nil {
		sockets.Store(socket, true)
	}
	return socket, err
}

func connect(url string, options ...grpc.DialOption) *clientv3.Client {
	config := clientv3.Config{Endpoints: []string{url}, Logger: zap.NewNop(), DialOptions: options}
	client := must(clientv3.New(config))
	must(client.Get(context.Background(), "connected"))
	return client
}

// report prints a line, and waits until the benchmark has read the servers' counters.
func report(line any) {
	fmt.Println(line)
	input.Scan()
}

func watch(ctx context.Context, client *clientv3.Client, it load) clientv3.WatchChan {
	options := []clientv3.OpOption{clientv3.WithCreatedNotify()}
	if it.Revision > 0 {
		options = append(options, clientv3.WithPrefix(), clientv3.WithRev(it.Revision))
	}
	responses := client.Watch(ctx, it.Key, options...)
	<-responses
	return responses
}

func receive(responses clientv3.WatchChan, count int) {
	for count > 0 {
		response := <-responses
		check(response.Err())
		count -= len(response.Events)
	}
}

func perSecond(count int, work func()) float64 {
	report("ready")
	start := time.Now()
	work()
	return float64(count) / time.Since(start).Seconds()
}

func fanOut(ctx context.Context, writer *clientv3.Client, pool []*clientv3.Client, it load) float64 {
	watches := make([]clientv3.WatchChan, it.Callers)
	times(it.Callers, func(i int) { watches[i] = watch(ctx, pool[i%len(pool)], it) })
	return perSecond(it.Callers*it.Count, func() {
		var sent atomic.Int64
		var writing sync.WaitGroup
		for range it.Writers {
			writing.Go(func() {
				for sent.Add(1) <= int64(it.Count) {
					must(writer.Put(ctx, it.Key, value))
				}
			})
		}
		times(it.Callers, func(i int) { receive(watches[i], it.Count) })
		writing.Wait()
	})
}

func delay(ctx context.Context, writer, watcher *clientv3.Client, it load) float64 {
	responses := watch(ctx, watcher, it)
	report("ready")
	delays := make([]time.Duration, it.Count)
	for i := range delays {
		start := time.Now()
		var writing sync.WaitGroup
		writing.Go(func() { must(writer.Put(ctx, it.Key, value)) })
		receive(responses, 1)
		delays[i] = time.Since(start)
		writing.Wait()
	}
	slices.Sort(delays)
	return 1 / delays[len(delays)/2].Seconds()
}

func locks(ctx context.Context, writer *clientv3.Client, pool []*clientv3.Client, it load) float64 {
	mutexOf := func(client *clientv3.Client) *concurrency.Mutex {
		return concurrency.NewMutex(must(concurrency.NewSession(client, concurrency.WithTTL(3600))), it.Key)
	}
	gate := mutexOf(writer)
	check(gate.Lock(ctx))
	var taken atomic.Int64
	done := make(chan bool)
	go times(it.Callers, func(i int) {
		for mutex := mutexOf(pool[i%len(pool)]); mutex.Lock(ctx) == nil; {
			if count := taken.Add(1); count == int64(it.Count) {
				close(done)
				return
			} else if count > int64(it.Count) || mutex.Unlock(ctx) != nil {
				return
			}
		}
	})
	for must(writer.Get(ctx, it.Key+"/", clientv3.WithPrefix(), clientv3.WithCountOnly())).Count <= int64(it.Callers) {
		time.Sleep(50 * time.Millisecond)
	}
	return perSecond(it.Count, func() {
		check(gate.Unlock(ctx))
		<-done
	})
}

// Each call has a session of its own. Closing the session also releases the lock.
func lockCalls(ctx context.Context, client *clientv3.Client, it load) float64 {
	return perSecond(it.Count, func() {
		for range it.Count {
			session := must(concurrency.NewSession(client, concurrency.WithTTL(10)))
			check(concurrency.NewMutex(session, it.Key).Lock(ctx))
			check(session.Close())
		}
	})
}

func puts(ctx context.Context, pool []*clientv3.Client, it load) float64 {
	var sent atomic.Int64
	return perSecond(it.Count, func() {
		times(it.Callers, func(i int) {
			for n := sent.Add(1); n <= int64(it.Count); n = sent.Add(1) {
				must(pool[i%len(pool)].Put(ctx, fmt.Sprint(it.Key, n), value))
			}
		})
	})
}

func gets(ctx context.Context, pool []*clientv3.Client, it load) float64 {
	must(pool[0].Put(ctx, it.Key, value))
	var sent atomic.Int64
	return perSecond(it.Count, func() {
		times(it.Callers, func(i int) {
			for sent.Add(1) <= int64(it.Count) {
				must(pool[i%len(pool)].Get(ctx, it.Key))
			}
		})
	})
}

func tabs(ctx context.Context, writer *clientv3.Client, pool []*clientv3.Client, it load) int64 {
	watches := make([]clientv3.WatchChan, len(pool))
	inBatches(len(pool), func(i int) { watches[i] = watch(ctx, pool[i], it) })
	broadcast := func(putCount int) {
		for range putCount {
			must(writer.Put(ctx, it.Key, value))
			for _, responses := range watches {
				receive(responses, 1)
			}
		}
	}
	report("connected")
	broadcast(it.Count / 2)
	report(perSecond(it.Count, func() { broadcast(it.Count) }))
	// Listed first, because a client that reconnects adds its new socket.
	var open []net.Conn
	for socket := range sockets.Range {
		open = append(open, socket.(net.Conn))
	}
	start := time.Now()
	times(len(open), func(i int) { check(open[i].Close()) })
	broadcast(1)
	return time.Since(start).Milliseconds()
}

func run(writer *clientv3.Client, it load) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	pool := make([]*clientv3.Client, it.Connections)
	inBatches(len(pool), func(i int) {
		switch url := urls[i%len(urls)]; it.Kind {
		case "delay":
			pool[i] = connect(urls[1])
		case "tabs":
			options := []grpc.DialOption{grpc.WithContextDialer(dialAndRecord)}
			if it.AddsPings {
				pings := keepalive.ClientParameters{Time: 10 * time.Second, Timeout: time.Minute}
				options = append(options, grpc.WithKeepaliveParams(pings))
			}
			pool[i] = connect(url, options...)
		default:
			pool[i] = connect(url)
		}
	})
	for _, client := range pool {
		defer client.Close()
	}
	switch it.Kind {
	case "fan-out":
		report(fanOut(ctx, writer, pool, it))
	case "catch-up":
		report(perSecond(it.Count, func() { receive(watch(ctx, pool[0], it), it.Count) }))
	case "delay":
		report(delay(ctx, writer, pool[0], it))
	case "puts":
		report(puts(ctx, pool, it))
	case "gets":
		report(gets(ctx, pool, it))
	case "tabs":
		report(tabs(ctx, writer, pool, it))
	case "locks":
		report(locks(ctx, writer, pool, it))
	case "lock-calls":
		report(lockCalls(ctx, pool[0], it))
	}
}

func main() {
	writer := connect(urls[0])
	for input.Scan() {
		var it load
		check(json.Unmarshal(input.Bytes(), &it))
		run(writer, it)
		fmt.Println("closed")
	}
}
