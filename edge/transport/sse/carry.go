package sse

import (
	"bytes"
	"errors"
	"net/http"
	"strings"

	"google.golang.org/protobuf/proto"

	"hawser/edge/transport/admission"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	handoverv1 "hawser/proto/support/handover/v1"
)

// Export returns the state of d for the next process. It includes the stream's secret.
func (d *Direct) Export() *handoverv1.EventStream {
	d.mu.Lock()
	defer d.mu.Unlock()
	out, r := &d.out, &d.response
	state := &handoverv1.EventStream{Lines: out.lines, Started: out.started, Refused: out.refused, Held: bytes.Clone(out.held),
		Header: map[string]string{}, Chunked: r.chunked, PrefixSent: r.prefixSent, Finished: r.finished, Unsent: bytes.Clone(r.unsent)}
	for name, values := range r.header {
		state.Header[name] = validText(strings.Join(values, "\n"))
	}
	for _, pending := range d.replies {
		state.Replies = append(state.Replies, pending.frame)
	}
	if in := d.inbox; in != nil {
		state.Name, state.Tenant, state.Secret = in.name, in.tenant, in.secret
		state.UsesSecret = true // the stream also needs its secret after a rollback to 0.7.0
		if !in.protocol.Text() {
			state.Secret, state.BinarySecret = "", in.secret
		}
	} else {
		state.Follower = d.follower.export()
	}
	return state
}

// validText is applied to text from the request, because one invalid string would make the whole
// state of the node impossible to encode.
func validText(s string) string { return strings.ToValidUTF8(s, "?") }

// Import restores the result of Export. All pending replies are due immediately.
func Import(state *handoverv1.EventStream) (d *Direct, err error) {
	d = &Direct{response: response{unsent: state.GetUnsent(), chunked: state.GetChunked(), prefixSent: state.GetPrefixSent(), finished: state.GetFinished()}}
	d.out = output{w: &d.response, held: state.GetHeld(), lines: state.GetLines(), started: state.GetStarted(), refused: state.GetRefused()}
	if d.out.isHolding() {
		d.response.header = make(http.Header)
		for name, values := range state.GetHeader() {
			d.response.header[name] = strings.Split(values, "\n")
		}
	}
	for _, b := range state.GetReplies() {
		d.replies = append(d.replies, reply{frame: b})
	}
	if state.GetFollower() != nil {
		d.follower, err = importFollower(state.GetFollower())
		return d, err
	}
	d.inbox = &inbox{name: state.GetName(), tenant: state.GetTenant(), secret: state.GetSecret()}
	if d.inbox.secret == "" {
		d.inbox.secret, d.inbox.protocol = state.GetBinarySecret(), codec.Proto
	}
	if d.inbox.secret == "" {
		return nil, errors.New("sse: the state of an event stream lacks its secret")
	}
	return d, nil
}

func (f *follower) export() *handoverv1.Follower {
	state := &handoverv1.Follower{NamedEvents: f.namedEvents, Resumed: f.resumed, Connected: f.connected, Anonymous: f.anonymous,
		Temporary: f.temporary, Leaving: f.leaving}
	state.Options, _ = proto.Marshal(f.options)       // fails only for options with which every subscription is refused
	state.Disconnect, _ = proto.Marshal(f.disconnect) // this node has created the message
	if r := f.refusal; r != nil {
		state.Refusal = &handoverv1.Follower_Refusal{Status: int32(r.Status), Reason: r.Reason, Message: validText(r.Message)}
	}
	for _, c := range f.channels {
		channel := &handoverv1.Follower_Channel{Name: validText(c.name), Incarnation: c.position.GetIncarnation(), Epoch: c.epoch, State: uint32(c.state)}
		if c.position != nil {
			channel.Seq = new(c.position.GetSeq())
		}
		state.Channels = append(state.Channels, channel)
	}
	return state
}

func importFollower(state *handoverv1.Follower) (f *follower, err error) {
	f = &follower{namedEvents: state.GetNamedEvents(), resumed: state.GetResumed(), connected: state.GetConnected(), anonymous: state.GetAnonymous(),
		temporary: state.GetTemporary(), leaving: state.GetLeaving()}
	if len(state.GetOptions()) > 0 {
		f.options = new(clientv1.Subscribe)
		err = proto.Unmarshal(state.GetOptions(), f.options)
	}
	if state.Disconnect != nil {
		f.disconnect = new(clientv1.Disconnect)
		err = errors.Join(err, proto.Unmarshal(state.GetDisconnect(), f.disconnect))
	}
	if r := state.GetRefusal(); r != nil {
		f.refusal = admission.NewRefusal(int(r.GetStatus()), r.GetReason(), r.GetMessage(), 0)
	}
	for _, channel := range state.GetChannels() {
		c := followedChannel{name: channel.GetName(), epoch: channel.GetEpoch(), state: subscriptionState(channel.GetState())}
		if channel.Seq != nil {
			c.position = &clientv1.Position{Incarnation: channel.GetIncarnation(), Seq: channel.GetSeq()}
		}
		f.channels = append(f.channels, c)
	}
	return f, err
}
