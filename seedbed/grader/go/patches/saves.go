// This file joins the package of the course's persister, whose own method has got another name.

package PACKAGE

import (
	"bytes"

	"COURSE/labrpc"
)

func (p *Persister) SAVE(state, snapshot []byte) {
	if old := p.ReadSnapshot(); !bytes.Equal(old, snapshot) {
		labrpc.SeedbedSaved(p.ReadRaftState(), old)
		labrpc.SeedbedSaved(state, snapshot)
	}
	p.courseSave(state, snapshot)
}
