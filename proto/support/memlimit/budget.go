package memlimit

import "sync/atomic"

// Budget names a node-wide limit on the memory of one kind of data. A budget reserves nothing, and
// the budgets add up to more than the node's memory, because a workload fills only a few of them.
type Budget int

// The budgets of a node. deploy/manual/operate/capacity.md lists them for operators.
const (
	Outboxes           Budget = iota // the default of edge.outbox_total_bytes
	HotBuffers                       // the default of edge.hot_total_bytes
	StateCopies                      // the node's copies of state channels
	StateRequests                    // requests for state channels that wait for NATS
	StateInbox                       // live changes of state channels that wait for a worker
	RetainedMessages                 // messages without history that the node can send again
	RawMessages                      // messages of raw connections that wait for a backend
	FilterQueue                      // requests that wait for a filter
	DatabaseBatches                  // rows that have been read from a PostgreSQL outbox
	TenantWebhooks                   // direct webhook events of tenants
	CentrifugoBacklogs               // commands of Centrifugo clients that wait for earlier ones
	BufferedCalls                    // API requests that are arriving or waiting
	RunningCalls                     // API calls that are running
	CallResponses                    // responses to API reads
	LoadedBlocks                     // blocks that the embedded NATS server has read from its streams
	SubjectLists                     // that server's lists of the subjects in each block of history
)

const (
	// smallBytes is below the size of a node on any machine that is sold as 2 GB. The kernel of such a
	// machine reports about 1.8 GiB, and a node in a cgroup of that size counts 90% of it.
	smallBytes = 1536 << 20
	// UsualBytes is the size that is assumed for a node whose memory is not known.
	UsualBytes = 4 << 30
)

// A scaling tells how a budget follows the size of the node. Every budget shrinks in proportion on a node
// below smallBytes.
type scaling int

const (
	capped       scaling = iota // constant from smallBytes, because it absorbs bursts that do not grow with the memory
	growing                     // constant from smallBytes to UsualBytes, and in proportion above that
	proportional                // in proportion at every size
)

var budgets = [...]struct {
	usualMiB int // on a node of UsualBytes
	minMiB   int // leaves room for the largest single item
	scaling  scaling
}{
	Outboxes:           {256, 16, growing},
	HotBuffers:         {64, 4, growing},
	StateCopies:        {512, 64, growing},
	StateRequests:      {128, 16, growing},
	StateInbox:         {64, 8, capped},
	RetainedMessages:   {32, 8, capped},
	RawMessages:        {256, 32, capped},
	FilterQueue:        {128, 32, capped},
	DatabaseBatches:    {128, 16, capped},
	TenantWebhooks:     {128, 32, capped},
	CentrifugoBacklogs: {64, 8, capped},
	BufferedCalls:      {512, 24, proportional},
	RunningCalls:       {1024, 0, proportional},
	CallResponses:      {1024, 16, proportional},
	LoadedBlocks:       {512, 32, proportional},
	SubjectLists:       {1024, 32, proportional},
}

// nodeBytes is the size that Apply has found, or 0.
var nodeBytes atomic.Int64

// NodeBytes returns the size from which the budgets of this process derive. It is UsualBytes unless Apply has
// found a size, so tests and simulations do not depend on the machine that runs them.
func NodeBytes() int64 {
	if size := nodeBytes.Load(); size > 0 {
		return size
	}
	return UsualBytes
}

// Bytes returns the budget of this process.
func (b Budget) Bytes() int { return b.BytesFor(NodeBytes()) }

// BytesFor returns the budget of a node that has the given size.
func (b Budget) BytesFor(size int64) int {
	row, reference := budgets[b], int64(UsualBytes)
	switch {
	case row.scaling == proportional, row.scaling == growing && size > UsualBytes:
	case size < smallBytes:
		reference = smallBytes
	default:
		size = UsualBytes
	}
	return max(int(size/(reference>>20))*row.usualMiB, row.minMiB<<20)
}
