package bus

import (
	"strings"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/names"
	"hawser/proto/support/conditions"
	"hawser/proto/tags"
	"hawser/proto/trace"
)

// ReadTrace returns the encoded trace context of a message, or "" if the message is not
// traced.
func ReadTrace(h nats.Header) string {
	if len(h) == 0 {
		return ""
	}
	if h[HeaderTrace] == nil { // NATS headers are case-sensitive, and OpenTelemetry for Go capitalizes them
		return trace.Join(h.Get("Traceparent"), strings.Join(h.Values("Tracestate"), ","))
	}
	return trace.Extract(h.Values)
}

// ReadHeaders returns the sender and the tags from the headers of a publication. The sender
// is nil if the publication is not attributed to a client. Invalid headers are logged and
// ignored.
func ReadHeaders(h nats.Header, log *conditions.Log) (from *clientv1.Sender, all map[string]string) {
	if len(h) == 0 {
		return nil, nil
	}
	return ReadSender(h, log), readTags(h, log)
}

// ReadEvent returns the event name and the excluded session from the headers of a
// publication. An invalid event name is logged and ignored.
func ReadEvent(h nats.Header, log *conditions.Log) (event, exclude string) {
	if len(h) == 0 {
		return "", ""
	}
	event = h.Get(HeaderEvent)
	if err := names.CheckEvent(event); err != nil {
		log.Warn("invalid Hw-Event header; delivering publication without an event name", "err", err)
		event = ""
	}
	return event, h.Get(HeaderExclude)
}

// IsFromClient reports whether the headers mark a publication that no backend has sent.
func IsFromClient(h nats.Header) bool { return h.Get(HeaderOrigin) == originClient }

// WriteTags encodes tags as a header value. It returns "" if there are no tags.
func WriteTags(all map[string]string) string {
	if len(all) == 0 {
		return ""
	}
	return string(tags.Append(nil, all))
}

func readTags(h nats.Header, log *conditions.Log) map[string]string {
	text := h[HeaderTags]
	if len(text) == 0 || text[0] == "" {
		return nil
	}
	all, err := tags.Read([]byte(text[0]))
	if err != nil {
		log.Warn("invalid Hw-Tags header; delivering publication without tags", "err", err)
		return nil
	}
	return all
}

// maxSessionBytes limits the length of the session ID in a publication's sender.
const maxSessionBytes = 64

// ReadSender returns the sending client from a message's headers, or nil if the headers do
// not specify a sender. Invalid headers are logged and ignored.
func ReadSender(h nats.Header, log *conditions.Log) *clientv1.Sender {
	if len(h) == 0 {
		return nil
	}
	user, claims := h[HeaderUser], h[HeaderClaims]
	if len(user)+len(claims)+len(h[HeaderSession]) == 0 {
		return nil
	}
	from := new(clientv1.Sender)
	if len(user) > 0 && user[0] != "" {
		if err := names.CheckUser(user[0]); err != nil {
			log.Warn("invalid user ID in Hw-User header; delivering publication without a sender", "err", err)
			return nil
		}
		from.User = user[0]
	}
	if len(claims) > 0 && claims[0] != "" {
		from.Claims = []byte(claims[0])
		if err := codec.CheckClaims(from.Claims); err != nil {
			log.Warn("invalid Hw-Claims header; delivering publication without the sender's claims", "err", err)
			from.Claims = nil
		}
	}
	if session := h.Get(HeaderSession); len(session) <= maxSessionBytes && names.IsToken(session) {
		from.Session = session
	}
	if text := h.Get(HeaderSenderData); text != "" {
		data, err := codec.CompactMemberData([]byte(text))
		if err != nil {
			log.Warn("invalid Hw-Sender-Data header; delivering publication without the sender's data", "err", err)
		}
		from.Data = data
	}
	return from
}

// BuildPublication converts p to a NATS message on the channel's hw.fire subject. It
// returns an error if a name is invalid.
func (s *Subjects) BuildPublication(tenant string, p *clientv1.Publication) (Outgoing, *status.Error) {
	subject, bad := s.FireSubject(tenant, p.Channel)
	from := p.Sender
	if bad == nil {
		bad = CheckUser(from.GetUser())
	}
	return Outgoing{
		Subject:    subject,
		Client:     from != nil,
		User:       from.GetUser(),
		Claims:     string(from.GetClaims()),
		Session:    from.GetSession(),
		SenderData: string(from.GetData()),
		Tags:       WriteTags(p.Tags),
		Event:      p.Event,
		Exclude:    p.ExcludeSession,
		FromClient: p.FromClient,
		Trace:      trace.Join(p.Traceparent, p.Tracestate),
		Data:       p.Data,
	}, bad
}
