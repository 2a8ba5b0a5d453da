package main

import (
	"fmt"
	"reflect"
	"strings"
	"sync"
	"time"
)

// The probe ignores the names of fields. It begins with all of them as candidates for each role,
// and removes each whose value differs from a known one.
type probe struct {
	known fields
	// The value of each integer at the first boot.
	initial map[string]int
	numbers []string
	// For each firstCall: the fields in which both sides then had the number of the caller.
	namingCaller sync.Map
}

// The first call that a member has handled for a caller in a term.
type firstCall struct{ term, caller, callee int }

// runProbe prints its result after each stage, because an unfinished solution may end it early.
func runProbe() {
	first := newCluster(func(_, _ *member) {})
	solution := first.members[0].solution
	_, hasSnapshots := solution.(snapshotter)
	_, isNamed := solution.(reporter)
	report := func(known fields) {
		result := object{
			"has_snapshots": hasSnapshots, "is_named": isNamed, "fields": known,
			"summary": known.summary(), "covers_snapshots": len(known.Bases) > 0,
		}
		fmt.Printf("\nseedbed-probe: %s\n", toJSON(result))
	}
	report(fields{})
	if isNamed {
		return
	}

	p := newProbe(first.members[0].root())
	p.tellCommitFromApplied(first)
	c := newCluster(p.noteCall)
	p.changeLeaders(c)
	if !p.hasAllRoles() {
		return
	}
	p.known.InitialVote = p.initial[p.known.Votes[0]]
	report(p.known)
	if hasSnapshots {
		p.takeSnapshots(c)
		if p.hasAllRoles() {
			report(p.known)
		}
	}
}

func (known fields) summary() string {
	if len(known.Logs) == 0 {
		return ""
	}
	text := fmt.Sprintf("the vote in rf%s, the commit index in rf%s, the log in rf%s",
		known.Votes[0], known.Commits[0], known.Logs[0].Path)
	if len(known.Bases) > 0 {
		text += ", its start in rf" + strings.ReplaceAll(known.Bases[0].Path, ".0", "[0]")
	}
	return text
}

func newProbe(root reflect.Value) *probe {
	numbers, lists := pathsIn(root.Type(), "", nil)
	p := &probe{known: fields{Votes: numbers, Commits: numbers}, numbers: numbers, initial: map[string]int{}}
	for _, path := range numbers {
		p.initial[path] = numberAt(root, path)
	}
	for _, path := range lists {
		p.known.Logs = append(p.known.Logs, logField{path, len(listAt(root, path))})
	}
	return p
}

func (p *probe) hasAllRoles() bool {
	return len(p.known.Votes) > 0 && len(p.known.Commits) > 0 && len(p.known.Logs) > 0
}

// keep returns the paths whose value in a member fits.
func keep(paths []string, m *member, fits func(value int) bool) (kept []string) {
	for _, path := range paths {
		if fits(numberAt(m.root(), path)) {
			kept = append(kept, path)
		}
	}
	return kept
}

func equals(expected int) func(int) bool { return func(value int) bool { return value == expected } }

// While the service of the leader reads nothing, only the commit index keeps up with a follower.
// A solution that applies under its lock stops instead, so this uses up the cluster.
func (p *probe) tellCommitFromApplied(c *cluster) {
	leader := c.leader()
	leader.applying.Lock()
	for count := 0; count < 4; count++ {
		go leader.Start(fmt.Sprint("command ", count))
		time.Sleep(400 * time.Millisecond)
	}
	applied, _ := leader.neighbour().progress()
	p.known.Commits = keep(p.known.Commits, leader, func(value int) bool { return value >= applied })
	for _, m := range c.members {
		m.connect(false)
	}
	leader.applying.Unlock()
}

func (p *probe) noteCall(caller, callee *member) {
	key := firstCall{callee.term(), caller.number, callee.number}
	if _, isKnown := p.namingCaller.Load(key); !isKnown {
		isCaller := equals(caller.number)
		p.namingCaller.Store(key, keep(keep(p.numbers, caller, isCaller), callee, isCaller))
	}
}

func (p *probe) changeLeaders(c *cluster) {
	for round := 1; round <= 3; round++ {
		// The leader has this entry, but has not committed it.
		old := c.start()
		p.compare(old, len(c.terms)-1)
		p.agreeAndCompare(c, 4*round-1)

		// With two members, the first call of the winner has asked the other for its vote.
		old = c.leader()
		old.connect(false)
		// Its log must later shrink.
		for count := 0; count < 3; count++ {
			old.Start("a lost command")
		}
		leader := c.leader()
		voter := leader.neighbour()
		if voter == old {
			voter = old.neighbour()
		}
		found, _ := p.namingCaller.Load(firstCall{leader.term(), leader.number, voter.number})
		paths, _ := found.([]string)
		p.known.Votes = common(p.known.Votes, paths)

		c.agree(4 * round)

		// The old leader has not voted in the new term. It may note the winner in that field.
		term := leader.term()
		old.connect(true)
		if c.leader().term() == term {
			p.known.Votes = keep(p.known.Votes, old, func(value int) bool {
				return value < 0 || value >= clusterSize || value == leader.number
			})
		}
		p.agreeAndCompare(c, 4*round)
	}
}

func common(some, others []string) (both []string) {
	for _, one := range some {
		for _, other := range others {
			if one == other {
				both = append(both, one)
			}
		}
	}
	return both
}

// takeSnapshots covers a member's own snapshot, one that leaves no entry, one from the leader, and
// one from the persister.
func (p *probe) takeSnapshots(c *cluster) {
	for _, path := range p.numbers {
		for _, log := range p.known.Logs {
			for offset := -1; offset <= 1 && p.initial[path]+offset <= 0; offset++ {
				for _, placeholders := range []int{0, 1} {
					base := baseField{path, p.initial[path], offset, logField{log.Path, placeholders}}
					p.known.Bases = append(p.known.Bases, base)
				}
			}
		}
	}
	c.locked(func() { c.snapshotEvery = 5 })
	for _, index := range []int{14, 17, 20} {
		p.agreeAndCompare(c, index)
	}

	follower := c.leader().neighbour()
	follower.connect(false)
	c.agree(26)
	follower.connect(true)
	p.agreeAndCompare(c, 27)

	follower.connect(false)
	c.boot(follower.number, follower.saved())
	p.agreeAndCompare(c, 28)
}

func (p *probe) agreeAndCompare(c *cluster, index int) {
	c.agree(index)
	for _, m := range c.members {
		p.compare(m, index)
	}
}

// compare takes a member that has all entries.
func (p *probe) compare(m *member, commitIndex int) {
	_, snapshotIndex := m.progress()
	hasEntries := func(log logField) bool {
		return reflect.DeepEqual(log.read(m.root()), m.cluster.terms[snapshotIndex:])
	}
	kept := fields{Votes: p.known.Votes, InitialVote: p.known.InitialVote}
	kept.Commits = keep(p.known.Commits, m, equals(commitIndex))
	for _, log := range p.known.Logs {
		if snapshotIndex > 0 || hasEntries(log) {
			kept.Logs = append(kept.Logs, log)
		}
	}
	for _, base := range p.known.Bases {
		value := numberAt(m.root(), base.Path)
		fits := value+base.Offset == snapshotIndex && hasEntries(base.Log)
		if snapshotIndex == 0 {
			fits = value == base.Initial
		}
		if fits {
			kept.Bases = append(kept.Bases, base)
		}
	}
	p.known = kept
}
