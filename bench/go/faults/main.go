// The clients of ../../faults.ts on etcd's Go client.
//
// It mirrors ../../support/faults/clients.ts. The file load.ts beside that describes the protocol.
package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

type caller struct {
	Kind                               string
	IntervalMs, DeadlineMs, ValueBytes int
}

type object = map[string]any

var (
	load struct {
		Urls       []string
		DurationMs int
		Callers    []caller
		TtlSeconds []int
	}
	started    = time.Now()
	withLeader = clientv3.WithRequireLeader(context.Background())
	over       = make(chan struct{})
	pending    sync.WaitGroup

	// Guards the results below.
	mutex           sync.Mutex
	calls, watchers []object
	lostTtlSeconds  = []int{}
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

func ms(count int) time.Duration { return time.Duration(count) * time.Millisecond }

func nowMs() int64 { return time.Since(started).Milliseconds() }

func record(change func()) {
	mutex.Lock()
	defer mutex.Unlock()
	change()
}

// The client sends no pings by default, and gRPC allows no shorter interval than this one.
func connect(urls ...string) *clientv3.Client {
	return must(clientv3.New(clientv3.Config{
		Endpoints:            urls,
		DialKeepAliveTime:    10 * time.Second,
		DialKeepAliveTimeout: 2 * time.Second,
		Logger:               zap.NewNop(),
	}))
}

// The client sends its calls to all members in turn, so `member` only labels them.
func startCaller(member int, it caller) {
	client := connect(load.Urls...)
	value := make([]byte, it.ValueBytes)
	must(rand.Read(value))
	send := func() (int64, error) {
		ctx, cancel := context.WithTimeout(withLeader, ms(it.DeadlineMs))
		defer cancel()
		if it.Kind == "read" {
			_, err := client.Get(ctx, "small")
			return 0, err
		}
		response, err := client.Put(ctx, it.Kind, string(value))
		if err != nil {
			return 0, err
		}
		return response.Header.Revision, nil
	}
	call := func() {
		result := object{"kind": it.Kind, "member": member, "startMs": nowMs()}
		revision, err := send()
		result["endMs"], result["revision"], result["hasFailed"] = nowMs(), revision, err != nil
		record(func() { calls = append(calls, result) })
	}
	pending.Go(func() {
		for ticks := time.Tick(ms(it.IntervalMs)); ; {
			select {
			case <-over:
				return
			case <-ticks:
				pending.Go(call)
			}
		}
	})
}

// A stream stays on its member, so the client learns the other URLs only after opening it.
func startWatcher(member int, hasAllUrls bool) {
	client := connect(load.Urls[member])
	watch := client.Watch(withLeader, "small", clientv3.WithCreatedNotify())
	created := <-watch
	check(created.Err())
	if hasAllUrls {
		client.SetEndpoints(load.Urls...)
	}
	arrivalsMs := map[int64]int64{}
	watchers = append(watchers, object{
		"member": member, "hasAllUrls": hasAllUrls, "arrivalsMs": arrivalsMs,
	})
	go func() {
		for revision := created.Header.Revision; ; {
			for response := range watch {
				for _, event := range response.Events {
					revision = event.Kv.ModRevision
					record(func() { arrivalsMs[revision] = nowMs() })
				}
			}
			// A member without a leader ends the watch, and the program must open the next one.
			time.Sleep(ms(100))
			watch = client.Watch(withLeader, "small", clientv3.WithRev(revision+1))
		}
	}()
}

// The client's stream of renewals always requires a leader. A session whose own context did so
// would end at the first such error, instead of trying another member.
func startHolder(member, ttlSeconds int) {
	client := connect(load.Urls[member])
	session := must(concurrency.NewSession(client, concurrency.WithTTL(ttlSeconds)))
	check(concurrency.NewMutex(session, rand.Text()).Lock(withLeader))
	time.Sleep(ms(250))
	client.SetEndpoints(load.Urls...)
	go func() {
		<-session.Done()
		record(func() { lostTtlSeconds = append(lostTtlSeconds, ttlSeconds) })
	}()
}

func main() {
	check(json.Unmarshal([]byte(os.Args[1]), &load))
	for member := range load.Urls {
		startWatcher(member, true)
		startWatcher(member, false)
		for _, it := range load.Callers {
			startCaller(member, it)
		}
		time.Sleep(ms(200))
	}
	for _, ttlSeconds := range load.TtlSeconds {
		for member := range load.Urls {
			startHolder(member, ttlSeconds)
		}
	}
	fmt.Println("ready")
	must(os.Stdin.Read(make([]byte, 1)))
	faultMs := nowMs()
	time.Sleep(ms(load.DurationMs))
	close(over)
	pending.Wait()
	record(func() {
		check(json.NewEncoder(os.Stdout).Encode(object{
			"faultMs": faultMs, "endMs": nowMs(),
			"calls": calls, "watchers": watchers, "lostTtlSeconds": lostTtlSeconds,
		}))
	})
}
