package webhook

import (
	"cmp"
	"hash/fnv"
	"slices"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/names"
)

// channels knows which nodes follow a channel for their clients, as far as the receiver
// wants to hear of it. It belongs to one goroutine.
type channels struct {
	patterns []string
	nodes    map[channelKey]map[chapter]bool
	held     map[chapter]map[channelKey]bool
}

type channelKey struct{ tenant, channel string }

// chapter is one incarnation of a node.
type chapter struct {
	node        string
	incarnation uint64
}

// change is a channel that was occupied or vacated. index is its place in the batch,
// which does not depend on what other channels did.
type change struct {
	channelKey
	kind  string
	index int
}

func newChannels(patterns []string) *channels {
	return &channels{patterns: patterns, nodes: make(map[channelKey]map[chapter]bool), held: make(map[chapter]map[channelKey]bool)}
}

// add notes a batch, and returns what changed by it, in the order of index. A chapter
// that ends vacates the channels that its node followed.
func (c *channels) add(b *clusterv1.JournalBatch) (all []change) {
	if len(c.patterns) == 0 {
		return nil
	}
	from := chapter{b.GetNode(), b.GetIncarnation()}
	for _, h := range b.GetHolds() {
		key := channelKey{h.GetTenant(), h.GetChannel()}
		if !slices.ContainsFunc(c.patterns, func(p string) bool { return names.Match(p, key.channel) }) {
			continue
		}
		if h.GetEnded() {
			all = c.leave(all, from, key)
		} else {
			all = c.enter(all, from, key)
		}
	}
	if s := b.GetState(); s == clusterv1.JournalState_JOURNAL_STATE_FENCED || s == clusterv1.JournalState_JOURNAL_STATE_SEALED {
		for key := range c.held[from] {
			all = c.leave(all, from, key)
		}
	}
	slices.SortFunc(all, func(a, b change) int { return cmp.Compare(a.index, b.index) })
	return all
}

func (c *channels) enter(all []change, from chapter, key channelKey) []change {
	if c.nodes[key] == nil {
		c.nodes[key] = make(map[chapter]bool)
		all = append(all, change{key, ChannelOccupied, indexOf(key)})
	}
	if c.held[from] == nil {
		c.held[from] = make(map[channelKey]bool)
	}
	c.nodes[key][from], c.held[from][key] = true, true
	return all
}

func (c *channels) leave(all []change, from chapter, key channelKey) []change {
	if !c.nodes[key][from] {
		return all
	}
	delete(c.nodes[key], from)
	if delete(c.held[from], key); len(c.held[from]) == 0 {
		delete(c.held, from)
	}
	if len(c.nodes[key]) == 0 {
		delete(c.nodes, key)
		all = append(all, change{key, ChannelVacated, indexOf(key)})
	}
	return all
}

// indexOf is behind those of all records of a batch. A batch has a channel once.
func indexOf(key channelKey) int {
	h := fnv.New64a()
	_, _ = h.Write([]byte(key.tenant + " " + key.channel)) // it never fails
	return 1<<32 + int(h.Sum64()>>2)
}
