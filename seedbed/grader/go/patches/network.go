// This file joins the course's package, whose own Call has got another name.

package labrpc

import "syscall"

// SeedbedCall takes the place of the course's network.
var SeedbedCall func(end *ClientEnd, method string, args, reply interface{}) bool

// SeedbedSaved gets the content of a persister before and after each change of its snapshot.
var SeedbedSaved = func(state, snapshot []byte) {}

// SeedbedOutput is the original standard output. A solution prints to the log instead, even in init.
var SeedbedOutput int

func init() {
	SeedbedOutput, _ = syscall.Dup(syscall.Stdout)
	syscall.Dup2(syscall.Stderr, syscall.Stdout)
}

func (end *ClientEnd) Call(method string, args, reply interface{}) bool {
	return SeedbedCall(end, method, args, reply)
}
