// Lists keys in pages beside a writer, with etcd's Go client. Run by ../../listing.ts.
//
// With -fill it creates the keys. Otherwise it lists them once, and prints the duration and the
// writer's rate as JSON. It exits with an error if a request fails or a page is wrong.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const (
	prefix     = "/objects/"
	pageKeys   = 500
	valueBytes = 256
	// The default of --max-txn-ops.
	txnPuts       = 128
	fillers       = 8
	writeInterval = 5 * time.Millisecond
	// The writer is under way before the listing starts.
	writerLead = 250 * time.Millisecond
	timeout    = 10 * time.Minute
)

var (
	endpoints = flag.String("endpoints", "", "comma-separated client URLs, used round-robin")
	keyCount  = flag.Int("keys", 300_000, "keys that -fill creates")
	fills     = flag.Bool("fill", false, "create the keys instead of listing them")
	value     = strings.Repeat("v", valueBytes)
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func keyOf(index int) string {
	return fmt.Sprintf("%s%09d", prefix, index)
}

func fill(ctx context.Context, client *clientv3.Client) {
	var group sync.WaitGroup
	for filler := range fillers {
		group.Go(func() {
			for first := filler * txnPuts; first < *keyCount; first += fillers * txnPuts {
				var puts []clientv3.Op
				for index := first; index < min(first+txnPuts, *keyCount); index++ {
					puts = append(puts, clientv3.OpPut(keyOf(index), value))
				}
				_, err := client.Txn(ctx).Then(puts...).Commit()
				check(err)
			}
		})
	}
	group.Wait()
}

// write creates, changes or deletes a key, in turn, at a random place among the listed keys.
func write(ctx context.Context, client *clientv3.Client, turn int) (err error) {
	key := keyOf(rand.IntN(*keyCount))
	switch turn % 3 {
	case 0:
		_, err = client.Put(ctx, key+"/new", value)
	case 1:
		_, err = client.Put(ctx, key, value)
	default:
		_, err = client.Delete(ctx, key)
	}
	return err
}

// keepWriting starts writes at a fixed rate, also while earlier ones wait, and counts those that
// complete. It runs until the program exits.
func keepWriting(ctx context.Context, client *clientv3.Client, completed *atomic.Int64) {
	start := time.Now()
	for turn := 0; ; turn++ {
		time.Sleep(time.Until(start.Add(time.Duration(turn) * writeInterval)))
		go func() {
			check(write(ctx, client, turn))
			completed.Add(1)
		}()
	}
}

// list reads all keys at the revision of the first page, and checks the count of every page.
func list(ctx context.Context, client *clientv3.Client) {
	bounds := []clientv3.OpOption{
		clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix)),
		clientv3.WithLimit(pageKeys),
	}
	page, err := client.Get(ctx, prefix, bounds...)
	check(err)
	atRevision := append(bounds, clientv3.WithRev(page.Header.Revision))
	remaining := page.Count - int64(len(page.Kvs))
	for page.More {
		lastKey := string(page.Kvs[len(page.Kvs)-1].Key)
		page, err = client.Get(ctx, lastKey+"\x00", atRevision...)
		check(err)
		if page.Count != remaining {
			log.Fatalf("a page counts %d keys, but %d remain", page.Count, remaining)
		}
		remaining -= int64(len(page.Kvs))
	}
	if remaining != 0 {
		log.Fatalf("the listing ended with %d keys remaining", remaining)
	}
}

func main() {
	flag.Parse()
	time.AfterFunc(timeout, func() { log.Fatalf("no result after %v", timeout) })
	ctx := context.Background()
	config := clientv3.Config{Endpoints: strings.Split(*endpoints, ","), Logger: zap.NewNop()}
	client, err := clientv3.New(config)
	check(err)
	if *fills {
		fill(ctx, client)
		return
	}
	var completed atomic.Int64
	go keepWriting(ctx, client, &completed)
	time.Sleep(writerLead)
	start, completedBefore := time.Now(), completed.Load()
	list(ctx, client)
	seconds := time.Since(start).Seconds()
	check(json.NewEncoder(os.Stdout).Encode(map[string]float64{
		"seconds":         seconds,
		"writesPerSecond": float64(completed.Load()-completedBefore) / seconds,
	}))
}
