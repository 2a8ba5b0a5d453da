package main

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"
	"sync"
	"syscall"
	"unsafe"
)

// Saves alternate between two files, so a power failure leaves the previous one whole.
type disk struct {
	files   [2]int
	saves   uint32
	content savedState

	mutex sync.Mutex
	// Earlier contents of the persister that the disk has not had yet.
	steps []savedState
}

// A file has this header, the state and the snapshot. Its checksum covers all that follows it.
type header struct{ Checksum, Save, StateBytes, SnapshotBytes uint32 }

const checksumBytes, headerBytes = 4, 16

func openDisk() *disk {
	d := &disk{}
	for number := range d.files {
		name := fmt.Sprint("state-", number)
		file, err := syscall.Open(name, syscall.O_WRONLY|syscall.O_CREAT|syscall.O_SYNC, 0o644)
		check(err)
		d.files[number] = file
		record, err := os.ReadFile(name)
		check(err)
		d.loadIfNewer(record)
	}
	// The files may be new, or the last process may have died before its sync.
	syscall.RawSyscall(syscall.SYS_SYNC, 0, 0, 0)
	return d
}

func (d *disk) loadIfNewer(record []byte) {
	var head header
	if binary.Read(bytes.NewReader(record), binary.BigEndian, &head) != nil {
		return
	}
	middle := headerBytes + int(head.StateBytes)
	end := middle + int(head.SnapshotBytes)
	isWhole := end <= len(record) && head.Checksum == crc32.ChecksumIEEE(record[checksumBytes:end])
	if isWhole && head.Save > d.saves {
		d.saves = head.Save
		// A part without bytes is nil, as in a new persister.
		d.content.state = append([]byte(nil), record[headerBytes:middle]...)
		d.content.snapshot = append([]byte(nil), record[middle:end]...)
	}
}

// addStep gives a crash the chance to fall between two saves that should have been one.
func (d *disk) addStep(state, snapshot []byte) {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	d.steps = append(d.steps, savedState{append([]byte(nil), state...), append([]byte(nil), snapshot...)})
}

// catchUp writes the steps, and then the latest content of the persister.
func (d *disk) catchUp(p *peer) {
	d.mutex.Lock()
	steps := append(d.steps, p.saved())
	d.steps = nil
	d.mutex.Unlock()
	for _, content := range steps {
		d.save(content)
	}
}

func (d *disk) save(content savedState) {
	if bytes.Equal(content.state, d.content.state) && bytes.Equal(content.snapshot, d.content.snapshot) {
		return
	}
	d.saves++
	d.content = content
	var buffer bytes.Buffer
	head := header{0, d.saves, uint32(len(content.state)), uint32(len(content.snapshot))}
	check(binary.Write(&buffer, binary.BigEndian, head))
	record := append(append(buffer.Bytes(), content.state...), content.snapshot...)
	binary.BigEndian.PutUint32(record, crc32.ChecksumIEEE(record[checksumBytes:]))
	_, err := rawCall(syscall.SYS_PWRITE64, d.files[d.saves%2], record)
	check(err)
}

// rawCall reads or writes without Go's scheduler. That would wake other threads, whose system
// calls cost several times as much to simulate. Any offset is 0.
func rawCall(number uintptr, file int, buffer []byte) (int, error) {
	for {
		start, length := unsafe.Pointer(&buffer[0]), uintptr(len(buffer))
		count, _, code := syscall.RawSyscall6(number, uintptr(file), uintptr(start), length, 0, 0, 0)
		if code == 0 {
			return int(count), nil
		} else if code != syscall.EINTR {
			return 0, code
		}
	}
}
