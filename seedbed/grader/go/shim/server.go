package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"

	"COURSE/labrpc"
)

type object = map[string]interface{}

// An input is any line of docs/course/labs/programs.md.
type input struct {
	Type, Me, Command, Method string
	Servers                   []string
	SnapshotEvery             int `json:"snapshot_every"`
	Id                        int64
	Data                      []byte
}

type server struct {
	peer          *peer
	output        *output
	me            int
	names         []string
	snapshotEvery int
	lastCall      int64
	// The channel for the reply to each open call, by its id.
	openCalls sync.Map
}

func serve(known fields) {
	lines := json.NewDecoder(bufio.NewReaderSize(openInput(), 1<<16))
	var s *server
	for {
		var line input
		check(lines.Decode(&line))
		switch line.Type {
		case "init":
			s = boot(line, known)
		case "start":
			go s.start(line)
		case "call":
			go s.handle(line)
		case "return":
			answer, _ := s.openCalls.LoadAndDelete(line.Id)
			answer.(chan []byte) <- line.Data
		}
		// One status must not cover two lines, or the checks could miss a vote.
		yield()
		s.output.requestLook()
		yield()
	}
}

// yield lets a short chain of other goroutines run.
func yield() {
	for round := 0; round < 4; round++ {
		runtime.Gosched()
	}
}

func boot(line input, known fields) *server {
	s := &server{names: line.Servers, snapshotEvery: line.SnapshotEvery, output: newOutput()}
	for s.names[s.me] != line.Me {
		s.me++
	}
	disk := openDisk()
	s.peer = makePeer(s.me, len(s.names), disk.content, s.call, s)
	labrpc.SeedbedSaved = disk.addStep
	s.output.begin(newStateReader(s.peer, known, s.snapshotEvery > 0), s.names, disk)
	return s
}

func (s *server) start(line input) {
	answer := object{"type": "started", "id": line.Id}
	before, _ := s.peer.GetState()
	if index, term, isLeader := s.peer.Start(line.Command); isLeader {
		if after, _ := s.peer.GetState(); term < before || after < term {
			logger.Fatalf("error: Start has returned the term %d, but GetState returns %d", term, after)
		}
		answer["index"] = index
	}
	s.output.add(answer)
	s.output.look()
}

func (s *server) call(to int, method string, args, reply interface{}) bool {
	id, answer := atomic.AddInt64(&s.lastCall, 1), make(chan []byte, 1)
	s.openCalls.Store(id, answer)
	s.output.addUrgently(object{
		"type": "call", "id": id, "to": s.names[to], "method": method,
		"data": encode(args), "shown": shown(args),
	})
	data := <-answer
	if data != nil {
		decode(data, reply)
	}
	return data != nil
}

func (s *server) handle(line input) {
	reply := s.peer.handle(line.Method, line.Data)
	s.output.add(object{"type": "return", "id": line.Id, "data": encode(reply), "shown": shown(reply)})
	s.output.look()
	// The reply leaves before another goroutine can save what the handler has not.
	s.output.print()
}

// shown returns the fields of a message for the page of a failure.
func shown(message interface{}) json.RawMessage {
	if text, err := json.Marshal(message); err == nil {
		return text
	}
	return toJSON(fmt.Sprintf("%+v", message))
}

func (s *server) onCommand(index int, command string) string {
	s.output.add(object{"type": "apply", "index": index, "command": command})
	// As in the other languages, the servers take their snapshots at different indexes.
	if s.snapshotEvery == 0 || (index+3*s.me)%s.snapshotEvery != 0 {
		return ""
	}
	data := fmt.Sprintf("the state after index %d, %.80s", index, command)
	// Otherwise a crash could leave a snapshot on the disk whose commit the checks have not seen.
	s.output.addAndWait(object{"type": "snapshot_taken", "index": index, "data": data})
	return data
}

func (s *server) onSnapshot(index int, data string) {
	s.output.add(object{"type": "apply_snapshot", "index": index, "data": data})
}

// A polledInput waits in Go's scheduler. A blocked thread would hold up the timers.
type polledInput struct{ connection syscall.RawConn }

func openInput() polledInput {
	check(syscall.SetNonblock(syscall.Stdin, true))
	connection, err := os.NewFile(uintptr(syscall.Stdin), "input").SyscallConn()
	check(err)
	return polledInput{connection}
}

func (in polledInput) Read(buffer []byte) (count int, err error) {
	check(in.connection.Read(func(uintptr) bool {
		count, err = rawCall(syscall.SYS_READ, syscall.Stdin, buffer)
		return err != syscall.EAGAIN
	}))
	if count == 0 && err == nil {
		err = io.EOF
	}
	return count, err
}
