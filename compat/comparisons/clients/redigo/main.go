// Redigo: commands, pipelines, transactions, scripts, subscriptions; before, while and after the leader dies.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"
)

const (
	cyclesBefore = 15
	cyclesAfter  = 15
	afterKill    = 4 * time.Second
)

func say(event, name, text string) {
	line, _ := json.Marshal(map[string]string{"event": event, name: text})
	fmt.Println(string(line))
}

// must ends the program if the call failed or its reply is another one.
func must(expected interface{}) func(interface{}, error) {
	return func(found interface{}, err error) {
		if err != nil || !reflect.DeepEqual(found, expected) {
			say("failed", "error", fmt.Sprintf("%v, %v instead of %v", err, found, expected))
			os.Exit(1)
		}
	}
}

func connect(port string) redis.Conn {
	client, err := redis.Dial("tcp", "127.0.0.1:"+port, redis.DialReadTimeout(30*time.Second))
	must(nil)(nil, err)
	return client
}

func basic(ports []string) string {
	first, last := connect(ports[0]), connect(ports[len(ports)-1])
	must("OK")(redis.String(first.Do("FLUSHALL")))
	must("OK")(redis.String(first.Do("SET", "k", "v")))
	must("v")(redis.String(last.Do("GET", "k")))
	must(int64(7))(redis.NewScript(1, "return redis.call('incrby', KEYS[1], ARGV[1])").Do(last, "n", 7))
	for i := 0; i < 3; i++ {
		must(nil)(nil, first.Send("INCR", "n"))
	}
	must([]interface{}{int64(8), int64(9), int64(10)})(first.Do(""))
	must(nil)(nil, last.Send("MULTI"))
	must(nil)(nil, last.Send("INCR", "n"))
	must(nil)(nil, last.Send("HSET", "h", "f", "1"))
	must([]int{11, 1})(redis.Ints(last.Do("EXEC")))
	listener := redis.PubSubConn{Conn: connect(ports[0])}
	must(nil)(nil, listener.Subscribe("news"))
	_, isSubscribed := listener.Receive().(redis.Subscription)
	must(true)(isSubscribed, nil)
	must(int64(1))(last.Do("PUBLISH", "news", "one"))
	must(redis.Message{Channel: "news", Data: []byte("one")})(listener.Receive(), nil)
	return fmt.Sprintf("commands, pipelines, transactions, scripts, subscriptions over %d nodes", len(ports))
}

func failover(ports []string) string {
	killed := make(chan bool)
	go func() {
		bufio.NewReader(os.Stdin).ReadString('\n')
		close(killed)
	}()
	clients := []redis.Conn{}
	for _, port := range ports {
		clients = append(clients, connect(port))
	}
	clients[0].Do("DEL", "failover")
	var slowest time.Duration
	var killedAt time.Time
	before, after := 0, 0
	for killedAt.IsZero() || after < cyclesAfter || time.Since(killedAt) < afterKill {
		if killedAt.IsZero() {
			select {
			case <-killed:
				killedAt = time.Now()
			default:
			}
		}
		cycle := before + after + 1
		start := time.Now()
		must(int64(cycle))(clients[cycle%len(clients)].Do("INCR", "failover"))
		if took := time.Since(start); took > slowest {
			slowest = took
		}
		if !killedAt.IsZero() {
			after++
		} else if before++; before == cyclesBefore {
			say("ready", "text", "")
		}
		time.Sleep(5 * time.Millisecond)
	}
	return fmt.Sprintf("%d cycles before and %d after the kill, slowest %d ms", before, after, slowest.Milliseconds())
}

func main() {
	modes := map[string]func([]string) string{"basic": basic, "failover": failover}
	say("done", "summary", modes[os.Args[1]](strings.Split(os.Args[2], ",")))
}
