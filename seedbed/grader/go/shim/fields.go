package main

import (
	"reflect"
	"strings"
	"sync"
	"unsafe"
)

// The fields that have behaved like the state of figure 2 during the probe. Each is a path such as
// `log[].Term`. A solution may keep a value twice, so each role can have several.
type fields struct {
	Votes, Commits []string
	Logs           []logField
	// The value of the vote at the first boot.
	InitialVote int
	// It is empty unless the probe has also confirmed the other fields with snapshots.
	Bases []baseField
}

// A logField is a list with the term of each entry, after some placeholders.
type logField struct {
	Path         string
	Placeholders int
}

// A baseField plus its Offset is the last index of the snapshot, unless it has its Initial value.
// The list may then have another number of placeholders.
type baseField struct {
	Path            string
	Initial, Offset int
	Log             logField
}

// With this method, a student names the state.
type reporter interface {
	SeedbedReport() (votedFor, commitIndex, snapshotIndex int, logTerms []int)
}

type state struct {
	term     int
	isLeader bool
	// It is nil unless they are certain.
	details *details
}

type details struct {
	vote, commitIndex, snapshotIndex int
	terms                            []int
}

type stateReader struct {
	peer  *peer
	known fields
	lock  sync.Locker
}

func newStateReader(p *peer, known fields, hasSnapshots bool) *stateReader {
	if !hasSnapshots {
		known.Bases = nil
	} else if len(known.Bases) == 0 {
		known = fields{}
	}
	// A goroutine with a second lock may sleep or call, so only the skeleton's own is safe to take.
	// Without it, the fields are read right after GetState, before another goroutine runs.
	var lock sync.Locker = &sync.Mutex{}
	if field := valueAt(p.root(), "mu"); field.CanAddr() {
		pointer := reflect.NewAt(field.Type(), unsafe.Pointer(field.UnsafeAddr()))
		if own, isLock := pointer.Interface().(sync.Locker); isLock {
			lock = own
		}
	}
	return &stateReader{p, known, lock}
}

func (r *stateReader) read() state {
	for {
		var now state
		now.term, now.isLeader = r.peer.GetState()
		if own, isNamed := r.peer.solution.(reporter); isNamed {
			vote, commitIndex, snapshotIndex, terms := own.SeedbedReport()
			now.details = &details{vote, commitIndex, snapshotIndex, append([]int{}, terms...)}
		} else if len(r.known.Logs) > 0 {
			r.lock.Lock()
			now.details = r.known.read(r.peer.root(), r.peer.count)
			r.lock.Unlock()
		}
		if term, isLeader := r.peer.GetState(); term == now.term && isLeader == now.isLeader {
			return now
		}
	}
}

// read returns nil if two fields of one role disagree. One of them must then mean something else.
func (known fields) read(root reflect.Value, servers int) *details {
	var views []details
	for _, base := range known.Bases {
		if value := numberAt(root, base.Path); value != base.Initial {
			views = append(views, details{snapshotIndex: value + base.Offset, terms: base.Log.read(root)})
		}
	}
	if len(views) == 0 || len(views) < len(known.Bases) {
		for _, log := range known.Logs {
			views = append(views, details{terms: log.read(root)})
		}
	}
	found := views[0]
	for _, view := range views {
		if view.terms == nil || view.snapshotIndex < 0 || !reflect.DeepEqual(view, found) {
			return nil
		}
	}
	found.vote = numberAt(root, known.Votes[0])
	for _, path := range known.Votes {
		if numberAt(root, path) != found.vote {
			return nil
		}
	}
	// Any further value has a meaning of its own.
	if (found.vote < -1 || found.vote >= servers) && found.vote != known.InitialVote {
		return nil
	}
	found.commitIndex = larger(found.snapshotIndex, numberAt(root, known.Commits[0]))
	for _, path := range known.Commits {
		if larger(found.snapshotIndex, numberAt(root, path)) != found.commitIndex {
			return nil
		}
	}
	return &found
}

// read returns nil if the list does not have the confirmed form.
func (log logField) read(root reflect.Value) []int {
	terms := listAt(root, log.Path)
	if len(terms) < log.Placeholders {
		return nil
	}
	terms = terms[log.Placeholders:]
	for _, term := range terms {
		if term <= 0 {
			return nil
		}
	}
	return terms
}

func (p *peer) root() reflect.Value { return reflect.ValueOf(p.solution) }

// valueAt follows fields and pointers. The name `0` is the first item of a list.
func valueAt(value reflect.Value, path string) reflect.Value {
	for _, name := range strings.FieldsFunc(path, func(letter rune) bool { return letter == '.' }) {
		switch value = reflect.Indirect(value); {
		case value.Kind() == reflect.Struct:
			value = value.FieldByName(name)
		case value.Kind() == reflect.Slice && value.Len() > 0:
			value = value.Index(0)
		default:
			return reflect.Value{}
		}
	}
	return reflect.Indirect(value)
}

// numberOf returns -1 for the target of a nil pointer.
func numberOf(value reflect.Value) int {
	switch kind := value.Kind(); {
	case reflect.Int <= kind && kind <= reflect.Int64:
		return int(value.Int())
	case reflect.Uint <= kind && kind <= reflect.Uint64:
		return int(value.Uint())
	}
	return -1
}

func numberAt(root reflect.Value, path string) int { return numberOf(valueAt(root, path)) }

func listAt(root reflect.Value, path string) []int {
	parts := strings.Split(path, "[]")
	list, numbers := valueAt(root, parts[0]), []int{}
	for index := 0; list.IsValid() && index < list.Len(); index++ {
		numbers = append(numbers, numberAt(list.Index(index), parts[1]))
	}
	return numbers
}

// pathsIn lists all integers of a type, and all lists of them.
func pathsIn(owner reflect.Type, path string, around []reflect.Type) (numbers, lists []string) {
	if owner.Kind() == reflect.Ptr {
		owner = owner.Elem()
	}
	for _, outer := range around {
		if outer == owner {
			return nil, nil
		}
	}
	origin := owner.PkgPath()
	switch kind := owner.Kind(); {
	case origin == "sync" || origin == "time" || strings.HasSuffix(origin, "labrpc") || len(around) > 4:
	case reflect.Int <= kind && kind <= reflect.Uint64:
		numbers = []string{path}
	case kind == reflect.Slice && owner.Elem().Kind() != reflect.Uint8:
		inner, _ := pathsIn(owner.Elem(), "", append(around, owner))
		for _, rest := range inner {
			numbers = append(numbers, path+".0"+rest)
			lists = append(lists, path+"[]"+rest)
		}
	case kind == reflect.Struct:
		for index := 0; index < owner.NumField(); index++ {
			field := owner.Field(index)
			ownNumbers, ownLists := pathsIn(field.Type, path+"."+field.Name, append(around, owner))
			numbers = append(numbers, ownNumbers...)
			lists = append(lists, ownLists...)
		}
	}
	return numbers, lists
}
