package webhook

import (
	"cmp"
	"hash/fnv"
	"slices"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/names"
)

// channels tracks which nodes have subscribers on each channel that the webhook receiver is
// interested in. It is not safe for concurrent use.
type channels struct {
	patterns []string
	nodes    map[channelKey]map[nodeIncarnation]bool
	held     map[nodeIncarnation]map[channelKey]bool
}

type channelKey struct{ tenant, channel string }

// nodeIncarnation identifies one run of a node, from start to exit.
type nodeIncarnation struct {
	node        string
	incarnation uint64
}

// change records that a channel became occupied or vacant. Its index within the journal
// batch does not depend on the changes to other channels.
type change struct {
	channelKey
	kind  string
	index int
}

func newChannels(patterns []string) *channels {
	return &channels{patterns: patterns, nodes: make(map[channelKey]map[nodeIncarnation]bool), held: make(map[nodeIncarnation]map[channelKey]bool)}
}

// add applies a journal batch and returns the resulting channel changes, sorted by index.
// When a node's process ends, the node is removed from every channel where it had
// subscribers.
func (c *channels) add(b *clusterv1.JournalBatch) (all []change) {
	if len(c.patterns) == 0 {
		return nil
	}
	from := nodeIncarnation{b.GetNode(), b.GetIncarnation()}
	for _, h := range b.GetHolds() {
		key := channelKey{h.GetTenant(), h.GetChannel()}
		if !slices.ContainsFunc(c.patterns, func(p string) bool { return names.Match(p, key.channel) }) {
			continue
		}
		if h.GetEnded() {
			all = c.removeNode(all, from, key)
		} else {
			all = c.addNode(all, from, key)
		}
	}
	if s := b.GetState(); s == clusterv1.JournalState_JOURNAL_STATE_FENCED || s == clusterv1.JournalState_JOURNAL_STATE_SEALED {
		for key := range c.held[from] {
			all = c.removeNode(all, from, key)
		}
	}
	slices.SortFunc(all, func(a, b change) int { return cmp.Compare(a.index, b.index) })
	return all
}

func (c *channels) addNode(all []change, from nodeIncarnation, key channelKey) []change {
	if c.nodes[key] == nil {
		c.nodes[key] = make(map[nodeIncarnation]bool)
		all = append(all, change{key, ChannelOccupied, indexOf(key)})
	}
	if c.held[from] == nil {
		c.held[from] = make(map[channelKey]bool)
	}
	c.nodes[key][from], c.held[from][key] = true, true
	return all
}

func (c *channels) removeNode(all []change, from nodeIncarnation, key channelKey) []change {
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

// indexOf returns the index of a channel's event in a batch. The index is greater than that
// of any session record. A channel appears at most once in a batch, so a hash of the
// channel's name is enough to identify the event.
func indexOf(key channelKey) int {
	h := fnv.New64a()
	_, _ = h.Write([]byte(key.tenant + " " + key.channel)) // never fails
	return 1<<32 + int(h.Sum64()>>2)
}
