package main

import (
	"bytes"
	"encoding/gob"
	"fmt"
	"reflect"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	raft "COURSE/RAFT"
	"COURSE/labrpc"
)

type solution interface {
	Start(command interface{}) (index, term int, isLeader bool)
	GetState() (term int, isLeader bool)
}

// The interface has had this method since 2021.
type snapshotter interface {
	Snapshot(index int, snapshot []byte)
}

// In 2021 and 2022, the service asks Raft before it uses a snapshot.
type conditionalInstaller interface {
	CondInstallSnapshot(term, index int, snapshot []byte) bool
}

// In 2021, a snapshot may overtake the commands that it covers, and the service ignores those.
const ignoresOvertakenCommands = IGNORES_OVERTAKEN_COMMANDS

type persister interface {
	ReadRaftState() []byte
	ReadSnapshot() []byte
}

type savedState struct{ state, snapshot []byte }

// A network delivers the arguments of a call, and fills in its reply. It returns false for a loss.
type network func(to int, method string, args, reply interface{}) bool

// A service receives what Raft applies.
type service interface {
	// onCommand returns the data of a snapshot to take now, or an empty text.
	onCommand(index int, command string) string
	onSnapshot(index int, data string)
}

// A peer is one boot of the solution.
type peer struct {
	solution
	persister persister
	// The number of all servers.
	count int
	// It is closed when Make has returned.
	isMade chan struct{}
}

type route struct {
	network network
	to      int
}

// The route of each *labrpc.ClientEnd.
var routes sync.Map

func init() {
	labrpc.SeedbedCall = func(end *labrpc.ClientEnd, method string, args, reply interface{}) bool {
		found, _ := routes.Load(end)
		name := method[strings.LastIndex(method, ".")+1:]
		return found.(route).network(found.(route).to, name, args, reply)
	}
}

// makePeer uses reflection, because the packages of the parameters change from year to year.
func makePeer(me, count int, saved savedState, network network, service service) *peer {
	defer reportPanic()
	ends := make([]*labrpc.ClientEnd, count)
	for to := range ends {
		// The byte gives even an empty type an address of its own.
		ends[to] = &new(struct {
			end labrpc.ClientEnd
			_   byte
		}).end
		routes.Store(ends[to], route{network, to})
	}
	makeRaft := reflect.ValueOf(raft.Make)
	store := reflect.New(makeRaft.Type().In(2).Elem())
	save := store.MethodByName("SaveStateAndSnapshot")
	if !save.IsValid() {
		save = store.MethodByName("Save")
	}
	if len(saved.state)+len(saved.snapshot) > 0 {
		save.Call([]reflect.Value{reflect.ValueOf(saved.state), reflect.ValueOf(saved.snapshot)})
	}
	// The service reads its first snapshot from the persister.
	if len(saved.snapshot) > 0 {
		service.onSnapshot(decodeSnapshot(saved.snapshot))
	}

	p := &peer{persister: store.Interface().(persister), count: count, isMade: make(chan struct{})}
	applied := reflect.MakeChan(reflect.ChanOf(reflect.BothDir, makeRaft.Type().In(3).Elem()), 0)
	go p.apply(applied, service)
	arguments := []reflect.Value{reflect.ValueOf(ends), reflect.ValueOf(me), store, applied}
	p.solution = makeRaft.Call(arguments)[0].Interface().(solution)
	close(p.isMade)
	return p
}

func (p *peer) saved() savedState {
	return savedState{p.persister.ReadRaftState(), p.persister.ReadSnapshot()}
}

// apply calls Snapshot between two messages, as the course's tester does.
func (p *peer) apply(applied reflect.Value, service service) {
	defer reportPanic()
	// The indexes of the last snapshot that CondInstallSnapshot has accepted, and of the last command.
	covered, last := 0, 0
	for message, isOpen := applied.Recv(); isOpen; message, isOpen = applied.Recv() {
		field := message.FieldByName
		if isValid := field("SnapshotValid"); isValid.IsValid() && isValid.Bool() {
			snapshot, index := field("Snapshot").Bytes(), int(field("SnapshotIndex").Int())
			if len(snapshot) == 0 && index <= 0 {
				continue
			}
			<-p.isMade
			if installer, asks := p.solution.(conditionalInstaller); asks {
				if !installer.CondInstallSnapshot(int(field("SnapshotTerm").Int()), index, snapshot) {
					continue
				}
				covered = index
			}
			_, data := decodeSnapshot(snapshot)
			service.onSnapshot(index, data)
		} else if index := int(field("CommandIndex").Int()); field("CommandValid").Bool() {
			isOvertaken := last < index && index <= covered
			last = index
			if (isOvertaken && ignoresOvertakenCommands) || (index <= 0 && p.mayApplyIndexZero()) {
				continue
			}
			if data := service.onCommand(index, fmt.Sprint(field("Command").Interface())); data != "" {
				p.takeSnapshot(index, data, applied)
			}
		}
	}
}

// The course's service has demanded the exact next index since 2022.
func (p *peer) mayApplyIndexZero() bool {
	<-p.isMade
	_, hasSnapshots := p.solution.(snapshotter)
	_, asks := p.solution.(conditionalInstaller)
	return (asks && ignoresOvertakenCommands) || !hasSnapshots
}

// takeSnapshot explains a common deadlock, which would look like any other silence.
func (p *peer) takeSnapshot(index int, data string, applied reflect.Value) {
	<-p.isMade
	done := make(chan struct{})
	defer close(done)
	go func() {
		// A pause of the host uses up only one of these seconds.
		for seconds := 0; seconds < 8; seconds++ {
			select {
			case <-done:
				return
			case <-time.After(time.Second):
			}
		}
		if _, hasSender := applied.TryRecv(); hasSender {
			logger.Fatal("error: Snapshot has not returned for 8 s, and Raft waits to apply the next message. " +
				"The service reads none during that call, so do not hold a lock while you send one")
		}
	}()
	p.solution.(snapshotter).Snapshot(index, encode(index, []interface{}{data}))
}

// handle calls a method such as RequestVote, and returns its reply.
func (p *peer) handle(method string, encodedArgs []byte) interface{} {
	defer reportPanic()
	handler := reflect.ValueOf(p.solution).MethodByName(method)
	if !handler.IsValid() || handler.Type().NumIn() != 2 {
		logger.Fatalf("error: a call names %s, but Raft has no exported handler with that name", method)
	}
	args, reply := reflect.New(handler.Type().In(0)), reflect.New(handler.Type().In(1).Elem())
	decode(encodedArgs, args.Interface())
	handler.Call([]reflect.Value{args.Elem(), reply})
	return reply.Interface()
}

// reportPanic omits the frames of the shim, which would push the reason out of the log's tail.
func reportPanic() {
	if reason := recover(); reason != nil {
		text := fmt.Sprint("panic: ", reason)
		for _, line := range strings.Split(string(debug.Stack()), "\n") {
			if strings.Contains(line, "/RAFT/") {
				text += "\n  at " + strings.Fields(line)[0]
			}
		}
		logger.Fatal(text)
	}
}

// The course uses gob too. It omits private fields, and a zero does not overwrite a field.
func encode(values ...interface{}) []byte {
	var buffer bytes.Buffer
	encoder := gob.NewEncoder(&buffer)
	for _, value := range values {
		check(encoder.Encode(value))
	}
	return buffer.Bytes()
}

func decode(data []byte, target interface{}) {
	check(gob.NewDecoder(bytes.NewReader(data)).Decode(target))
}

// A snapshot begins with its index, as in the course. Some solutions rely on that.
func decodeSnapshot(snapshot []byte) (index int, data string) {
	decoder, items := gob.NewDecoder(bytes.NewReader(snapshot)), []interface{}{}
	if decoder.Decode(&index) != nil || decoder.Decode(&items) != nil || len(items) != 1 {
		return index, "an empty or damaged snapshot"
	}
	return index, fmt.Sprint(items[0])
}
