package raft

import "sync/atomic"

// A Persister holds the only data that survives a crash.
type Persister struct{ latest atomic.Value }

type savedData struct{ state, snapshot string }

// Save replaces both parts at once.
func (p *Persister) Save(state, snapshot []byte) {
	p.latest.Store(savedData{string(state), string(snapshot)})
}

// ReadRaftState returns no bytes before the first Save.
func (p *Persister) ReadRaftState() []byte {
	data, _ := p.latest.Load().(savedData)
	return []byte(data.state)
}

// ReadSnapshot returns no bytes if the server has no snapshot.
func (p *Persister) ReadSnapshot() []byte {
	data, _ := p.latest.Load().(savedData)
	return []byte(data.snapshot)
}
