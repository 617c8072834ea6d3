// Concurrent callers make transfers through one client. The arguments are the system, its address, the number of
// callers, and the hash of the script in Redis. Each line of input gives the milliseconds of a round.
package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"log"
	dice "math/rand/v2"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"assize.example/assize"
	"github.com/redis/go-redis/v9"

	"callers/inventory"
)

const accounts = 10_000

var ctx = context.Background()

// A transfer moves one unit under a new key, and reports whether it was applied.
type transfer func(from, to int) bool

func main() {
	callers := must(strconv.Atoi(os.Args[3]))
	var call transfer
	if os.Args[1] == "assize" {
		client := must(assize.Connect(ctx, os.Args[2:3]))
		call = func(from, to int) bool {
			event := inventory.Transfer{Source: "item:1:" + strconv.Itoa(from), Destination: "item:1:" + strconv.Itoa(to), Quantity: 1}
			return must(client.Submit(ctx, event)).Applied
		}
	} else {
		// With the default pool, only a few callers would share each flush.
		client := redis.NewClient(&redis.Options{Addr: os.Args[2], PoolSize: callers, ReadTimeout: time.Minute, DialTimeout: time.Minute})
		call = func(from, to int) bool {
			return must(client.EvalSha(ctx, os.Args[4], []string{rand.Text()}, from, to).Text()) == "applied"
		}
	}
	for milliseconds := 0; ; {
		if _, err := fmt.Scanln(&milliseconds); err != nil {
			return
		}
		round(call, callers, time.Duration(milliseconds)*time.Millisecond)
	}
}

func round(call transfer, callers int, length time.Duration) {
	var applied atomic.Int64
	var over atomic.Bool
	var running sync.WaitGroup
	cpuBefore, began := cpu(), time.Now()
	time.AfterFunc(length, func() { over.Store(true) })
	for range callers {
		running.Add(1)
		go func() {
			defer running.Done()
			for !over.Load() {
				if from := dice.N(accounts); call(from, (from+1+dice.N(accounts-1))%accounts) {
					applied.Add(1)
				}
			}
		}()
	}
	running.Wait()
	fmt.Println(applied.Load(), time.Since(began).Microseconds(), (cpu() - cpuBefore).Microseconds())
}

func cpu() time.Duration {
	var usage syscall.Rusage
	must(0, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
