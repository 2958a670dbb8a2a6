package ledger

import (
	"encoding/json"
	"maps"
	"strconv"
)

// Metadata holds the event name and the tags of a publication.
type Metadata struct {
	Event string            `json:"event,omitempty"`
	Tags  map[string]string `json:"tags,omitempty"`
}

// MetadataOf returns an event name and tags for a number. The tags differ from those of every other number.
func MetadataOf(n uint64) Metadata {
	return Metadata{Event: "tick", Tags: map[string]string{"number": strconv.FormatUint(n, 10), "source": "ledger"}}
}

// PayloadWith is like Payload for a publication that is sent with metadata. The data repeats the metadata, so that
// an Account can compare the two without a record of each publication.
func (f *Feed) PayloadWith(n uint64, m Metadata) []byte {
	data, _ := json.Marshal(payload{N: n, Feed: f.Name, Metadata: m}) // strings and numbers can always be encoded
	return data
}

// CheckEvent checks the event name with which a publication has arrived. Call it if the protocol carries event names.
func (a *Account) CheckEvent(data []byte, event string) {
	defer a.lock()()
	var p payload
	if json.Unmarshal(data, &p) == nil && event != p.Event { // Received reports invalid data
		a.report(Integrity, "received publication %d with the event name %q instead of %q", p.N, event, p.Event)
	}
}

// CheckTags checks the tags with which a publication has arrived. Call it if the protocol carries tags.
func (a *Account) CheckTags(data []byte, tags map[string]string) {
	defer a.lock()()
	var p payload
	if json.Unmarshal(data, &p) == nil && !maps.Equal(tags, p.Tags) { // Received reports invalid data
		a.report(Integrity, "received publication %d with the tags %v instead of %v", p.N, tags, p.Tags)
	}
}
