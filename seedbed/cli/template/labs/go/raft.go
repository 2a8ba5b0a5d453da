// Package raft is your solution. README.md has the parts and the rules, and GO.md the details of Go.
package raft

import (
	"sync"

	"lab/labrpc"
)

// An ApplyMsg gives the service either a committed command or a snapshot from the leader.
type ApplyMsg struct {
	CommandValid bool
	Command      interface{}
	CommandIndex int

	SnapshotValid bool
	Snapshot      []byte
	SnapshotTerm  int
	SnapshotIndex int
}

// Raft is one server. Many goroutines call it at once.
type Raft struct {
	mu        sync.Mutex
	peers     []*labrpc.ClientEnd
	me        int
	persister *Persister
	applied   chan ApplyMsg

	currentTerm int
	// TODO: add the rest of the state of figure 2.
}

// Make runs at each boot, and must return at once. The server itself is peers[me].
func Make(peers []*labrpc.ClientEnd, me int, persister *Persister, applied chan ApplyMsg) *Raft {
	rf := &Raft{peers: peers, me: me, persister: persister, applied: applied}
	// TODO (A): start a goroutine for the election timeout and the heartbeats.
	// TODO (B): start one that sends each committed command to rf.applied, without the lock.
	// TODO (C): first load the state from the persister. The service loads the snapshot itself.
	return rf
}

// GetState returns the current term, and whether this server leads in it.
func (rf *Raft) GetState() (term int, isLeader bool) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	// TODO (A)
	return rf.currentTerm, false
}

// TODO (A): add the fields of figure 2 to both types. Their names must begin with a capital letter.
type VoteRequest struct{ Term int }
type VoteReply struct{ Term int }

// RequestVote runs when a peer calls peers[i].Call("Raft.RequestVote", &request, &reply). Make each
// such call in a goroutine, without the lock. Add AppendEntries and InstallSnapshot likewise.
func (rf *Raft) RequestVote(request *VoteRequest, reply *VoteReply) {
	// TODO (A)
}

// Start appends a command if this server leads, and returns at once. The first index is 1.
func (rf *Raft) Start(command interface{}) (index, term int, isLeader bool) {
	// TODO (B)
	return 0, 0, false
}

// Snapshot brings the state of the service after this index. Save it, and discard those entries.
func (rf *Raft) Snapshot(index int, snapshot []byte) {
	// TODO (D)
}
