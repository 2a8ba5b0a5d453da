// See README.md in this folder.
package main

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log"
	"math/big"
	"os"
	"runtime"
	"sync/atomic"
	"time"
)

type message struct {
	Src  string         `json:"src"`
	Dest string         `json:"dest"`
	Body map[string]any `json:"body"`
}

var count atomic.Int64

func randomBelow(limit time.Duration) time.Duration {
	number, _ := rand.Int(rand.Reader, big.NewInt(int64(limit)))
	return time.Duration(number.Int64())
}

func reply(request message, body map[string]any) {
	body["type"] = fmt.Sprint(request.Body["type"], "_ok")
	body["in_reply_to"] = request.Body["msg_id"]
	json.NewEncoder(os.Stdout).Encode(message{request.Dest, request.Src, body})
}

func work(worker int, requests chan message) {
	for request := range requests {
		time.Sleep(randomBelow(20 * time.Millisecond))
		id := fmt.Sprint(request.Dest, "-", count.Add(1), worker, time.Now().UnixNano())
		reply(request, map[string]any{"id": id})
	}
}

func tick() {
	// The order of a map is random, and the collector has threads and signals of its own.
	for key := range map[int]bool{1: true, 2: true, 3: true} {
		log.Println("tick", count.Load(), key)
	}
	runtime.GC()
	time.AfterFunc(randomBelow(200*time.Millisecond), tick)
}

func main() {
	requests := make(chan message, 100)
	for worker := 0; worker < 3; worker++ {
		go work(worker, requests)
	}
	tick()
	input := json.NewDecoder(os.Stdin)
	for {
		var request message
		if input.Decode(&request) != nil {
			return
		}
		if request.Body["type"] == "init" {
			reply(request, map[string]any{})
		} else {
			requests <- request
		}
	}
}
