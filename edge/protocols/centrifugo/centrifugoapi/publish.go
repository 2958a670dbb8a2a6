package centrifugoapi

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"strings"

	"hawser/edge/backend/api"
	appv1 "hawser/proto/app/v1"
	"hawser/proto/codec"
	"hawser/proto/support/channelrule"
)

// publishOptions holds the parameters that publish and broadcast have in common. The "delta" option
// is ignored, because clients then receive whole payloads.
type publishOptions struct {
	Data           json.RawMessage   `json:"data"`
	B64Data        string            `json:"b64data"`
	Tags           map[string]string `json:"tags"`
	IdempotencyKey string            `json:"idempotency_key"`
	SkipHistory    bool              `json:"skip_history"`
	Version        uint64            `json:"version"`
}

// position is a place in a channel's history. It is empty for a channel without history.
type position struct {
	Offset uint64 `json:"offset,omitempty"`
	Epoch  string `json:"epoch,omitempty"`
}

type publishCommand struct {
	Channel string `json:"channel"`
	publishOptions
}

func (c *publishCommand) start(x *execution) outcome { return c.prepare().startTo(x, c.Channel) }

type broadcastCommand struct {
	Channels []string `json:"channels"`
	publishOptions
}

func (c *broadcastCommand) start(x *execution) outcome {
	if err := x.checkScope(api.ScopePublish); err != nil {
		return completed(nil, err)
	}
	if len(c.Channels) == 0 {
		return completed(nil, badRequest.errorf(`"channels" is empty`))
	}
	if x.items+len(c.Channels)-1 > maxItems {
		return completed(nil, limitExceeded.errorf("a request can have at most %d commands and broadcast channels in total", maxItems))
	}
	x.items += len(c.Channels) - 1
	m := c.prepare()
	started := make([]outcome, len(c.Channels))
	for i, channel := range c.Channels {
		started[i] = m.startTo(x, channel)
	}
	return func() (any, error) {
		responses := make([]reply, len(started))
		for i, wait := range started {
			responses[i] = x.itemReply(wait)
		}
		return map[string]any{"responses": responses}, nil
	}
}

// message is a publication that has been decoded once for all of its channels.
type message struct {
	options *publishOptions
	data    []byte
	text    []byte // the data for text channels; nil until it is needed
	key     string
	err     error // if not nil, publishing fails with this error
}

func (o *publishOptions) prepare() *message {
	m := &message{options: o, data: o.Data, key: idempotencyKey(o.IdempotencyKey), err: refuseOption("version", o.Version != 0)}
	if o.B64Data != "" {
		var err error
		if m.data, err = base64.StdEncoding.DecodeString(o.B64Data); err != nil {
			m.err = badRequest.errorf(`"b64data" is not valid base64`)
		}
		m.text = m.data
	}
	if m.err == nil && len(m.data) == 0 {
		m.err = badRequest.errorf(`"data" or "b64data" is required`)
	}
	return m
}

// startTo starts publishing m to a channel.
func (m *message) startTo(x *execution, channel string) outcome {
	rule, err := x.findRule(api.ScopePublish, channel)
	switch err = cmp.Or(err, m.err); {
	case err != nil:
		return completed(nil, err)
	case m.options.SkipHistory && rule.IsHistory():
		return completed(nil, notAvailable.errorf(`hawser does not support "skip_history" on a channel with history; publish to a channel without history`))
	case x.call.Context().Err() != nil:
		return completed(nil, errNotStarted)
	}
	q := &appv1.PublishRequest{Channel: channel, Data: m.data, Tags: m.options.Tags, IdempotencyKey: m.key}
	if rule.Data == channelrule.TextData {
		if m.text == nil {
			m.text = codec.DecodeText(m.data)
		}
		q.Data = m.text
	}
	wait := x.call.Start(q)
	return func() (any, error) {
		response, err := wait()
		if err != nil {
			return nil, err
		}
		at := response.(*appv1.PublishResponse).GetPosition()
		return position{Offset: at.GetSeq(), Epoch: at.GetIncarnation()}, nil
	}
}

// idempotencyKey returns a key that package api accepts. Centrifugo accepts any text, so a key
// that is too long or is not printable ASCII is replaced with its hash. Other keys stay unchanged,
// so that a backend can retry through either API.
func idempotencyKey(key string) string {
	const maxKeyBytes = 128
	if len(key) <= maxKeyBytes && !strings.ContainsFunc(key, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return key
	}
	sum := sha256.Sum256([]byte(key))
	return "sha256:" + hex.EncodeToString(sum[:])
}
