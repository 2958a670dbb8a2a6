package codec

import (
	"bytes"
	"encoding/json"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/rawjson"
)

// DecodeText returns the text that a payload on a text channel stands for. If data is a
// JSON string, the result is the string's content. Any other data is returned unchanged.
func DecodeText(data []byte) []byte {
	if len(data) < 2 || data[0] != '"' || data[len(data)-1] != '"' || !json.Valid(data) {
		return data
	}
	if bytes.IndexByte(data, '\\') < 0 {
		return data[1 : len(data)-1]
	}
	return []byte(rawjson.Unquote(data))
}

// EncodeText returns text as a JSON string. It replaces invalid UTF-8 with U+FFFD.
func EncodeText(text []byte) []byte {
	return appendString(make([]byte, 0, len(text)+2), string(text))
}

// CopyPublication returns a shallow copy of p.
func CopyPublication(p *clientv1.Publication) *clientv1.Publication {
	return &clientv1.Publication{Channel: p.Channel, Seq: p.Seq, Data: p.Data, Sender: p.Sender, Tags: p.Tags, TimeMs: p.TimeMs,
		Event: p.Event, ExcludeSession: p.ExcludeSession, FromClient: p.FromClient, Traceparent: p.Traceparent, Tracestate: p.Tracestate}
}

// WithPublications returns a shallow copy of the page h that contains the given
// publications.
func WithPublications(h *clientv1.History, pubs []*clientv1.Publication) *clientv1.History {
	return &clientv1.History{Channel: h.GetChannel(), Publications: pubs, Position: h.GetPosition(), More: h.GetMore(), Gap: h.GetGap(),
		Earlier: h.GetEarlier(), Truncated: h.GetTruncated()}
}

// ForDelivery returns p in the form in which it leaves the cluster. The result does not name
// an excluded session. If asText is true, its data is a JSON string. ForDelivery does not
// modify p, and returns p itself if nothing has to change.
func ForDelivery(p *clientv1.Publication, asText bool) *clientv1.Publication {
	if p.ExcludeSession == "" && !asText {
		return p
	}
	p = CopyPublication(p)
	if p.ExcludeSession = ""; asText {
		p.Data = EncodeText(p.Data)
	}
	return p
}

// AllForDelivery returns a new slice with the result of ForDelivery for each publication.
func AllForDelivery(pubs []*clientv1.Publication, asText bool) []*clientv1.Publication {
	all := make([]*clientv1.Publication, len(pubs))
	for i, p := range pubs {
		all[i] = ForDelivery(p, asText)
	}
	return all
}

// HasSenderDetails reports whether p is marked as a client's publication, or its sender has a
// session or data. Only the protocols and APIs of other products expose these fields.
func HasSenderDetails(p *clientv1.Publication) bool {
	return p.GetFromClient() || p.GetSender().GetSession() != "" || len(p.GetSender().GetData()) > 0
}

// WithoutSenderDetails returns p without the fields that HasSenderDetails checks. It does not modify p.
func WithoutSenderDetails(p *clientv1.Publication) *clientv1.Publication {
	if HasSenderDetails(p) {
		p = CopyPublication(p)
		if p.FromClient = false; p.Sender != nil {
			p.Sender = &clientv1.Sender{User: p.Sender.User, Claims: p.Sender.Claims}
		}
	}
	return p
}

// AllWithoutSenderDetails returns a new slice with the result of WithoutSenderDetails for each
// publication.
func AllWithoutSenderDetails(pubs []*clientv1.Publication) []*clientv1.Publication {
	all := make([]*clientv1.Publication, len(pubs))
	for i, p := range pubs {
		all[i] = WithoutSenderDetails(p)
	}
	return all
}
