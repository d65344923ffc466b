// The workloads for configurations in Go. application.ts describes the lines that they print.
package main

import (
	"fmt"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

const interval = 200 * time.Millisecond

// Some of these writers await a reply at almost any moment, so a client that repeats such requests counts wrongly.
const writers = 4
const writerPause = 5 * time.Millisecond

func repeat(operation func(end time.Time) error) {
	for {
		if _, err := os.Stat("finish"); err == nil {
			return
		}
		start := time.Now()
		if err := operation(start.Add(interval)); err != nil {
			fmt.Println("error", time.Now().UnixMilli(), err)
		} else {
			fmt.Println("ok", start.UnixMilli(), time.Now().UnixMilli())
		}
		time.Sleep(time.Until(start.Add(interval)))
	}
}

func count(increment func(key string) (int64, error)) {
	var last [writers]int64
	repeat(func(end time.Time) error {
		var group sync.WaitGroup
		var failure atomic.Pointer[error]
		for writer := 0; writer < writers; writer++ {
			group.Add(1)
			go func(last *int64) {
				defer group.Done()
				for isFirst := true; isFirst || time.Now().Before(end); isFirst = false {
					value, err := increment(os.Getenv("CASE"))
					if err != nil {
						failure.Store(&err)
						return
					}
					if value <= *last {
						log.Fatalf("an acknowledged write is lost: %d follows %d", value, *last)
					}
					*last = value
					fmt.Println("counted", value)
					time.Sleep(writerPause)
				}
			}(&last[writer])
		}
		group.Wait()
		if err := failure.Load(); err != nil {
			return *err
		}
		return nil
	})
}

func read(get func(key string) (string, error)) {
	repeat(func(time.Time) error {
		value, err := get("greeting")
		if err == nil && value != "hello" {
			log.Fatalf("%q instead of hello", value)
		}
		return err
	})
}
