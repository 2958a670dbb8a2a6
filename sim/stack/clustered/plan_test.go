//go:build slow

package clustered

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"time"

	"hawser/edge/node/config"
	"hawser/sim/stack/machine"
	"hawser/sim/stack/network"
)

// This file draws the storage part of a schedule from its seed.

// These actions occur only in incidents.
const (
	shutDown   action = "shut-down"   // the process receives SIGTERM
	failWrites action = "fail-writes" // the writes to the block files of streams and Raft logs fail
	keepUp     action = "keep-up"     // the process continues, while its disk may be damaged
)

// writeErrors lists the errors with which a write can fail.
var writeErrors = []syscall.Errno{syscall.ENOSPC, syscall.EIO, syscall.EROFS}

// outageLengths are the durations of single outages. A node loses its routes during the long ones.
var outageLengths = []time.Duration{2 * time.Second, 8 * time.Second, longFault, longFault, 30 * time.Second}

// An outage is what happens to one node during an incident.
type outage struct {
	action action
	node   int
	delay  time.Duration   // between the beginning of the previous outage and that of this one
	lag    time.Duration   // between the end of the outage that ends before this one and the end of this one
	errno  syscall.Errno   // for failWrites
	damage *machine.Damage // applied while the node is down, or at once for keepUp
	// entryTime is how long the node takes to apply one committed entry of a stream, for runLate.
	entryTime time.Duration
}

// A restoration returns the stores of an incident's nodes to a copy.
type restoration struct {
	method    machine.RestoreMethod
	isStopped bool          // the nodes are stopped for the copy
	age       time.Duration // how long the nodes serve between the copy and the outages
}

// An incident is a set of outages. The cluster must recover before the next incident.
type incident struct {
	outages      []outage      // in the order of their beginning
	ends         []int         // indexes of outages, in the order of their end
	length       time.Duration // for how long all outages overlap
	isRolling    bool          // the outages do not overlap, and the cluster recovers after each
	burst        int           // publications that are sent at once when all outages have begun
	restore      *restoration
	isLate       bool // clients that are not connected return only after the streams have reused their numbers
	isAfterRaise bool // the history_messages of keptRule is raised just before the incident

	mayEndEpoch, mustEndEpoch bool // see judge
}

// storagePlan is the storage part of a schedule.
type storagePlan struct {
	seed         uint64
	nodes        int
	link         network.Link
	inMemory     bool
	limit        int // history_messages
	historyBytes int
	lingers      bool // otherwise, a node forgets a channel with its last client, and must look it up for the next
	wideNode     int  // the node that subscribes to all quiet channels
	incidents    []incident

	damaged int // the only node whose blocks are damaged, because damage can stay unnoticed
}

// These are the values of history_bytes. A stream never reaches the first, and soon turns over with the second.
const ampleBytes, scarceBytes = 64 << 20, 192 << 10

func newStoragePlan(seed uint64) storagePlan {
	const incidents, generator = 6, 1 << 32 // the service part uses the low generators
	rng := rand.New(rand.NewPCG(seed, generator))
	p := storagePlan{
		seed:         seed,
		nodes:        coreSize + rng.IntN(2),
		inMemory:     rng.IntN(5) == 0,
		limit:        2 + rng.IntN(3),
		historyBytes: pick(rng, []int{ampleBytes, ampleBytes, scarceBytes}),
		damaged:      rng.IntN(coreSize),
	}
	p.wideNode = rng.IntN(p.nodes)
	latency := pick(rng, []time.Duration{100 * time.Microsecond, 2 * time.Millisecond, 10 * time.Millisecond})
	// The stores are about a hundred times smaller than real ones. With such links, a copy takes as long as a real one.
	p.link = network.Link{Latency: latency, Jitter: latency / 2, Bandwidth: pick(rng, []int{256 << 10, 1 << 20})}
	shapes := []func(*rand.Rand) incident{p.drawSingle, p.drawSingle, p.drawOverlap, p.drawOverlap, p.drawRestart}
	if p.inMemory {
		shapes = append(shapes, p.drawRestart, p.drawRestart)
	} else {
		shapes = append(shapes, p.drawDamage, p.drawDamage, p.drawRestore, p.drawRestore)
	}
	for range incidents {
		next := pick(rng, shapes)(rng)
		p.judge(&next)
		next.isLate = rng.IntN(2) == 0 && next.mayEndEpoch
		next.stagger(rng)
		p.incidents = append(p.incidents, next)
	}
	p.lingers = rng.IntN(3) == 0
	for _, i := range rng.Perm(incidents)[:raises] {
		p.incidents[i].isAfterRaise = true
	}
	overload := p.drawOverload(rng)
	overload.stagger(rng)
	p.incidents = append(p.incidents, overload)
	return p
}

func (storagePlan) drawOutage(rng *rand.Rand, node int, from ...action) outage {
	o := outage{action: pick(rng, from), node: node}
	if o.action == failWrites {
		o.errno = pick(rng, writeErrors)
	}
	return o
}

// drawSingle affects one node.
func (p storagePlan) drawSingle(rng *rand.Rand) incident {
	node, from := rng.IntN(p.nodes), []action{crash, shutDown, powerOff, freeze, freeze, isolate, isolate}
	if node < coreSize {
		from = append(from, failWrites, failWrites, failWrites, stallDisk, stallDisk, stallDisk)
	}
	return incident{
		outages: []outage{p.drawOutage(rng, node, from...)},
		length:  pick(rng, outageLengths),
	}
}

// drawOverlap affects two or three core nodes.
func (p storagePlan) drawOverlap(rng *rand.Rand) incident {
	in := incident{length: pick(rng, lengths[:3])}
	for _, node := range rng.Perm(coreSize)[:pick(rng, []int{2, 3, 3})] {
		in.outages = append(in.outages,
			p.drawOutage(rng, node, crash, crash, crash, powerOff, powerOff, powerOff, shutDown, freeze, isolate, stallDisk))
	}
	return in
}

// drawRestart restarts all nodes, either together or in turn.
func (p storagePlan) drawRestart(rng *rand.Rand) incident {
	in, how := incident{length: time.Second, isRolling: rng.IntN(2) == 0}, pick(rng, []action{shutDown, shutDown, crash})
	for _, node := range rng.Perm(p.nodes) {
		in.outages = append(in.outages, outage{action: how, node: node})
	}
	return in
}

// drawDamage damages one block on one node.
func (p storagePlan) drawDamage(rng *rand.Rand) incident {
	o := p.drawOutage(rng, p.damaged, crash, shutDown, keepUp)
	o.damage = &machine.Damage{
		Harm:     pick(rng, []machine.Harm{machine.ZeroedSector, machine.FlippedBit, machine.DeletedFile}),
		Stream:   pick(rng, []string{quietStream, quietStream, quietStream, boardStream}),
		IsNewest: rng.IntN(4) == 0,
		Seed:     rng.Uint64(),
	}
	in := incident{outages: []outage{o}, length: pick(rng, lengths[:3])}
	if o.action == keepUp {
		in.length = longFault // nats-server keeps a block in memory for 10 seconds
	}
	return in
}

// drawRestore restores a copy on one core node or on all of them.
func (p storagePlan) drawRestore(rng *rand.Rand) incident {
	in := incident{length: time.Second, restore: &restoration{
		method: pick(rng, []machine.RestoreMethod{
			machine.ReplaceDirectory, machine.OverwriteAll, machine.OverwriteChanged,
		}),
		isStopped: rng.IntN(2) == 0,
		age:       pick(rng, []time.Duration{time.Second, 4 * time.Second}),
	}}
	how := pick(rng, []action{shutDown, shutDown, crash})
	for _, node := range rng.Perm(coreSize)[:pick(rng, []int{1, coreSize, coreSize})] {
		in.outages = append(in.outages, outage{action: how, node: node})
	}
	return in
}

// stagger draws when the outages begin and end. The pauses lie on both sides of the time that an election takes.
func (in *incident) stagger(rng *rand.Rand) {
	pause := func() time.Duration { return time.Duration(rng.IntN(2)*rng.IntN(8000)) * time.Millisecond }
	in.ends = rng.Perm(len(in.outages))
	if rng.IntN(2) == 0 {
		slices.Sort(in.ends)
	}
	for i := 1; i < len(in.outages) && !in.isRolling; i++ {
		in.outages[i].delay, in.outages[in.ends[i]].lag = pause(), pause()
	}
}

// judge decides what the next incident may do to the epochs. They must survive unless one replica loses data while
// another is absent or damaged, and they must end if all replicas lose confirmed publications.
func (p storagePlan) judge(in *incident) {
	isDamaged := slices.ContainsFunc(p.incidents, func(earlier incident) bool { return earlier.outages[0].damage != nil })
	var affected, losses, erased int
	for _, o := range in.outages {
		if o.node >= coreSize {
			continue
		}
		affected++
		isErased := in.restore != nil || p.inMemory && (o.endsProcess() || o.action == failWrites)
		if isErased {
			erased++
		}
		mayBeErased := p.inMemory && o.action == stallDisk // only if the other nodes can continue without it
		if isErased || mayBeErased || o.action == powerOff || o.action == failWrites || o.damage != nil {
			losses++
			in.mayEndEpoch = in.mayEndEpoch || isDamaged && o.node != p.damaged
		}
	}
	if !in.isRolling {
		in.mayEndEpoch, in.mustEndEpoch = in.mayEndEpoch || losses > 0 && affected > 1, erased == coreSize
	}
}

func (o outage) endsProcess() bool {
	return o.action == crash || o.action == powerOff || o.action == shutDown
}

func (p storagePlan) storage() string {
	if p.inMemory {
		return "memory"
	}
	return "file"
}

func (p storagePlan) layout() layout {
	rules := fmt.Sprintf(quietRules, p.storage(), p.limit, p.historyBytes) + fmt.Sprintf(keptRule, keptLimit, keptBytes)
	return layout{seed: p.seed, nodes: p.nodes, link: p.link, rules: rules, isShrunk: true, adapt: func(c *config.Config) {
		c.NATS.DataConnections = 1 // all channels share a lane, so that fewer of them cause digests
		if !p.lingers {
			c.NATS.InterestLinger = 0
		}
	}}
}

func (o outage) String() string {
	text := fmt.Sprintf("%s %s", o.action, nodeID(o.node))
	if o.errno != 0 {
		text += fmt.Sprintf(" (%v)", o.errno)
	}
	if o.entryTime != 0 {
		text += fmt.Sprintf(" (%v per entry)", o.entryTime)
	}
	if d := o.damage; d != nil {
		block := map[bool]string{false: "an older", true: "the newest"}[d.IsNewest]
		text += fmt.Sprintf(" (%s in %s block of %s)", d.Harm, block, d.Stream)
	}
	return text
}

func (in incident) String() string {
	var phases []string
	if in.isAfterRaise {
		phases = append(phases, "raise the limit")
	}
	if r := in.restore; r != nil {
		state := map[bool]string{false: "running", true: "stopped"}[r.isStopped]
		phases = append(phases, fmt.Sprintf("copy while %s, wait %v", state, r.age))
	}
	add := func(pause time.Duration, text string) {
		if pause > 0 {
			text = fmt.Sprintf("wait %v, %s", pause, text)
		}
		phases = append(phases, text)
	}
	for _, o := range in.outages {
		add(o.delay, o.String())
	}
	if in.isRolling {
		return "in turn: " + strings.Join(phases, ", ")
	}
	if in.burst > 0 {
		add(0, fmt.Sprint("burst of ", in.burst))
	}
	add(0, fmt.Sprint("hold for ", in.length))
	if in.restore != nil {
		add(0, fmt.Sprint("restore by ", in.restore.method))
	}
	for _, i := range in.ends {
		add(in.outages[i].lag, "mend "+nodeID(in.outages[i].node))
	}
	return strings.Join(phases, ", ")
}

func (p storagePlan) label() string { return fmt.Sprint(p.seed, "-storage") }

func (p storagePlan) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d, storage part: %d nodes, a link delay of %v, %d KiB/s, %s storage, %d messages, %d KiB",
		p.seed, p.nodes, p.link.Latency, p.link.Bandwidth>>10, p.storage(), p.limit, p.historyBytes>>10)
	if !p.lingers {
		b.WriteString(", no linger")
	}
	for i, in := range p.incidents {
		fmt.Fprintf(&b, "\n  %d. %v", i+1, in)
		if in.isLate {
			b.WriteString("; clients return late")
		}
		if in.mustEndEpoch {
			b.WriteString("; the epochs must end")
		} else if in.mayEndEpoch {
			b.WriteString("; the epochs may end")
		}
	}
	return b.String()
}
