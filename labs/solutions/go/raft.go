// Package raft solves the lab of `seedbed new --lab raft --language go`.
// Sections are those of the extended Raft paper.
package raft

import (
	"bytes"
	"encoding/gob"
	"math/rand"
	"sync"
	"time"

	"lab/labrpc"
)

const (
	heartbeatInterval  = 100 * time.Millisecond
	electionTimeoutMin = 400 * time.Millisecond
	nobody             = -1
)

type ApplyMsg struct {
	CommandValid bool
	Command      interface{}
	CommandIndex int

	SnapshotValid bool
	Snapshot      []byte
	SnapshotTerm  int
	SnapshotIndex int
}

type Entry struct {
	Term    int
	Command interface{}
}

type persistentState struct {
	Term, VotedFor, SnapshotIndex int
	// The first item stands for the last entry of the snapshot.
	Log []Entry
}

type Raft struct {
	mu        sync.Mutex
	peers     []*labrpc.ClientEnd
	me        int
	persister *Persister

	persistentState
	snapshot              []byte
	isLeader              bool
	commitIndex           int
	nextIndex, matchIndex []int
	// It begins the next election, or the next heartbeat of a leader.
	timer     *time.Timer
	committed *sync.Cond
}

func Make(peers []*labrpc.ClientEnd, me int, persister *Persister, applied chan ApplyMsg) *Raft {
	rf := &Raft{peers: peers, me: me, persister: persister, snapshot: persister.ReadSnapshot()}
	if saved := persister.ReadRaftState(); len(saved) == 0 {
		rf.persistentState = persistentState{VotedFor: nobody, Log: []Entry{{}}}
	} else if err := gob.NewDecoder(bytes.NewReader(saved)).Decode(&rf.persistentState); err != nil {
		panic(err)
	}
	rf.commitIndex = rf.SnapshotIndex
	rf.committed = sync.NewCond(&rf.mu)
	rf.timer = time.AfterFunc(electionTimeout(), rf.onTimer)
	go rf.applyAfter(rf.SnapshotIndex, applied)
	return rf
}

func (rf *Raft) GetState() (int, bool) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	return rf.Term, rf.isLeader
}

func (rf *Raft) persist() {
	var state bytes.Buffer
	if err := gob.NewEncoder(&state).Encode(rf.persistentState); err != nil {
		panic(err)
	}
	rf.persister.Save(state.Bytes(), rf.snapshot)
}

func (rf *Raft) lastIndex() int       { return rf.SnapshotIndex + len(rf.Log) - 1 }
func (rf *Raft) termAt(index int) int { return rf.Log[index-rf.SnapshotIndex].Term }

func (rf *Raft) entriesAfter(index int) []Entry {
	return append([]Entry{}, rf.Log[index+1-rf.SnapshotIndex:]...)
}

func (rf *Raft) applyAfter(index int, applied chan ApplyMsg) {
	for {
		rf.mu.Lock()
		for index >= rf.commitIndex {
			rf.committed.Wait()
		}
		var message ApplyMsg
		if index < rf.SnapshotIndex {
			index = rf.SnapshotIndex
			message = ApplyMsg{SnapshotValid: true, Snapshot: rf.snapshot, SnapshotIndex: index}
			message.SnapshotTerm = rf.termAt(index)
		} else {
			index++
			command := rf.Log[index-rf.SnapshotIndex].Command
			message = ApplyMsg{CommandValid: true, Command: command, CommandIndex: index}
		}
		rf.mu.Unlock()
		applied <- message
	}
}

// A Reply answers each kind of request.
type Reply struct {
	Term       int
	IsAccepted bool
	// The index from which the leader should try again.
	RetryIndex int
}

// call runs onReply under the lock, unless the call is lost or its term has ended.
func (rf *Raft) call(peer int, method string, request interface{}, onReply func(Reply)) {
	term := rf.Term
	go func() {
		var reply Reply
		if !rf.peers[peer].Call("Raft."+method, request, &reply) {
			return
		}
		rf.mu.Lock()
		defer rf.mu.Unlock()
		rf.adoptTerm(reply.Term)
		if rf.Term == term {
			onReply(reply)
		}
	}()
}

func (rf *Raft) adoptTerm(term int) {
	if term <= rf.Term {
		return
	}
	if rf.isLeader {
		rf.timer.Reset(electionTimeout())
	}
	rf.Term, rf.VotedFor, rf.isLeader = term, nobody, false
	rf.persist()
}

// Elections (section 5.2)

type VoteRequest struct{ Term, Candidate, LastIndex, LastTerm int }

func electionTimeout() time.Duration {
	return electionTimeoutMin + time.Duration(rand.Int63n(int64(electionTimeoutMin)))
}

func (rf *Raft) onTimer() {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	if rf.isLeader {
		rf.replicateToAll()
		return
	}
	rf.Term++
	rf.VotedFor = rf.me
	rf.persist()
	rf.timer.Reset(electionTimeout())
	votes := 0
	count := func(reply Reply) {
		if reply.IsAccepted {
			votes++
		}
		if 2*votes > len(rf.peers) && !rf.isLeader {
			rf.becomeLeader()
		}
	}
	count(Reply{IsAccepted: true})
	request := &VoteRequest{rf.Term, rf.me, rf.lastIndex(), rf.termAt(rf.lastIndex())}
	for peer := range rf.peers {
		if peer != rf.me {
			rf.call(peer, "RequestVote", request, count)
		}
	}
}

func (rf *Raft) RequestVote(request *VoteRequest, reply *Reply) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	rf.adoptTerm(request.Term)
	reply.Term = rf.Term
	lastTerm := rf.termAt(rf.lastIndex())
	isUpToDate := request.LastTerm > lastTerm ||
		request.LastTerm == lastTerm && request.LastIndex >= rf.lastIndex()
	isFree := rf.VotedFor == nobody || rf.VotedFor == request.Candidate
	if request.Term == rf.Term && isFree && isUpToDate {
		rf.VotedFor = request.Candidate
		rf.persist()
		rf.timer.Reset(electionTimeout())
		reply.IsAccepted = true
	}
}

func (rf *Raft) becomeLeader() {
	rf.isLeader = true
	rf.nextIndex = make([]int, len(rf.peers))
	rf.matchIndex = make([]int, len(rf.peers))
	for peer := range rf.peers {
		rf.nextIndex[peer] = rf.lastIndex() + 1
	}
	rf.replicateToAll()
}

// Replication (section 5.3)

// An AppendRequest has a Snapshot up to PrevIndex if the leader has discarded needed entries.
type AppendRequest struct {
	Term, PrevIndex, PrevTerm, CommitIndex int
	Entries                                []Entry
	Snapshot                               []byte
}

func (rf *Raft) Start(command interface{}) (int, int, bool) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	if rf.isLeader {
		rf.Log = append(rf.Log, Entry{rf.Term, command})
		rf.persist()
		rf.advanceCommitIndex()
		rf.replicateToAll()
	}
	return rf.lastIndex(), rf.Term, rf.isLeader
}

func (rf *Raft) replicateToAll() {
	rf.timer.Reset(heartbeatInterval)
	for peer := range rf.peers {
		if peer != rf.me {
			rf.replicateTo(peer)
		}
	}
}

func (rf *Raft) replicateTo(peer int) {
	next, last := rf.nextIndex[peer], rf.lastIndex()
	request := &AppendRequest{Term: rf.Term, PrevIndex: next - 1, CommitIndex: rf.commitIndex}
	if next <= rf.SnapshotIndex {
		request.PrevIndex, request.Snapshot = rf.SnapshotIndex, rf.snapshot
	}
	request.PrevTerm = rf.termAt(request.PrevIndex)
	request.Entries = rf.entriesAfter(request.PrevIndex)
	rf.call(peer, "AppendEntries", request, func(reply Reply) {
		if reply.IsAccepted && last >= rf.matchIndex[peer] {
			rf.matchIndex[peer], rf.nextIndex[peer] = last, last+1
			rf.advanceCommitIndex()
		} else if !reply.IsAccepted && rf.nextIndex[peer] == next {
			rf.nextIndex[peer] = reply.RetryIndex
			rf.replicateTo(peer)
		}
	})
}

// Only the copies of an entry of the leader's own term count (section 5.4.2).
func (rf *Raft) advanceCommitIndex() {
	for index := rf.lastIndex(); index > rf.commitIndex && rf.termAt(index) == rf.Term; index-- {
		copies := 1
		for _, match := range rf.matchIndex {
			if match >= index {
				copies++
			}
		}
		if 2*copies > len(rf.peers) {
			rf.commit(index)
		}
	}
}

func (rf *Raft) commit(index int) {
	if index > rf.commitIndex {
		rf.commitIndex = index
		rf.committed.Signal()
	}
}

func (rf *Raft) AppendEntries(request *AppendRequest, reply *Reply) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	rf.adoptTerm(request.Term)
	reply.Term = rf.Term
	if request.Term < rf.Term {
		return
	}
	rf.timer.Reset(electionTimeout())
	index := request.PrevIndex
	if request.Snapshot != nil && index > rf.commitIndex {
		rf.discardThrough(index, request.PrevTerm, request.Snapshot)
		rf.commit(index)
	}
	if !rf.hasEntry(index, request.PrevTerm) {
		reply.RetryIndex = rf.commitIndex + 1
		return
	}
	for offset, entry := range request.Entries {
		index++
		if !rf.hasEntry(index, entry.Term) {
			rf.Log = append(rf.Log[:index-rf.SnapshotIndex], request.Entries[offset:]...)
			rf.persist()
		}
	}
	if request.CommitIndex < index {
		index = request.CommitIndex
	}
	rf.commit(index)
	reply.IsAccepted = true
}

// The entries of a snapshot are committed, so they match those of every later leader.
func (rf *Raft) hasEntry(index, term int) bool {
	return index <= rf.SnapshotIndex || index <= rf.lastIndex() && rf.termAt(index) == term
}

// Snapshots (section 7)

func (rf *Raft) Snapshot(index int, snapshot []byte) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	if index > rf.SnapshotIndex {
		rf.discardThrough(index, rf.termAt(index), snapshot)
	}
}

func (rf *Raft) discardThrough(index, term int, snapshot []byte) {
	log := []Entry{{Term: term}}
	if rf.hasEntry(index, term) {
		log = append(log, rf.entriesAfter(index)...)
	}
	rf.Log, rf.SnapshotIndex, rf.snapshot = log, index, snapshot
	rf.persist()
}
