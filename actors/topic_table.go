package actors

// A topicTable finds the topic of a channel. It has one map for each tenant, because a key that includes
// the tenant would take about 30 bytes more per channel, and would be slower to hash. The zero value is empty.
type topicTable struct {
	tenants map[string]map[string]*topic // has no empty maps
}

func (tt *topicTable) get(key channelKey) *topic { return tt.tenants[key.tenant][key.channel] }

func (tt *topicTable) add(t *topic) {
	if tt.tenants == nil {
		tt.tenants = make(map[string]map[string]*topic)
	}
	if tt.tenants[t.key.tenant] == nil {
		tt.tenants[t.key.tenant] = make(map[string]*topic)
	}
	tt.tenants[t.key.tenant][t.key.channel] = t
}

func (tt *topicTable) remove(key channelKey) {
	channels := tt.tenants[key.tenant]
	delete(channels, key.channel)
	if len(channels) == 0 {
		delete(tt.tenants, key.tenant)
	}
}

func (tt *topicTable) len() (n int) {
	for _, channels := range tt.tenants {
		n += len(channels)
	}
	return n
}

// all yields the topics in no particular order. The caller may remove topics meanwhile.
func (tt *topicTable) all(yield func(channelKey, *topic) bool) {
	for _, channels := range tt.tenants {
		for _, t := range channels {
			if !yield(t.key, t) {
				return
			}
		}
	}
}
