// This file joins the solution, whose calls of rand.Seed and rand.NewSource add the salt.

package raft

import (
	"crypto/rand"
	"encoding/binary"
)

// In the course, all servers may share one generator. Here each has a copy, and equal seeds would
// give them equal election timeouts.
var seedbedSalt = func() (salt int64) {
	binary.Read(rand.Reader, binary.BigEndian, &salt)
	return salt
}()
