package pusherapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"

	"google.golang.org/protobuf/proto"

	"hawser/edge/backend/api"
	"hawser/edge/protocols/pusher"
	appv1 "hawser/proto/app/v1"
	"hawser/proto/names"
)

const (
	maxChannels = 100          // per event, as the protocol defines
	maxBatch    = api.MaxItems // Pusher's service allows 10
)

// event is the body of a request to /events, or an element of a batch.
type event struct {
	Name     string          `json:"name"`
	Data     json.RawMessage `json:"data"`
	Channel  string          `json:"channel"`
	Channels []string        `json:"channels"`
	SocketID string          `json:"socket_id"`
	Info     *string         `json:"info"`
}

var socketIDPattern = regexp.MustCompile(`^[0-9]+\.[0-9]+$`)

// trigger serves POST /events.
func (c *call) trigger() (any, error) {
	var e event
	if err := decodeBody(c.Body, &e); err != nil {
		return nil, err
	}
	requests, wanted, err := e.translate(c.app)
	if err != nil {
		return nil, err
	}
	if err := c.publish(requests); err != nil || e.Info == nil {
		return struct{}{}, err
	}
	channels := make(map[string]attributes)
	for i, a := range c.countAfterPublishing(requests, slices.Repeat([]selection{wanted}, len(requests))) {
		channels[requests[i].GetChannel()] = a
	}
	return map[string]any{"channels": channels}, nil
}

// triggerBatch serves POST /batch_events. It publishes nothing if any event is invalid.
func (c *call) triggerBatch() (any, error) {
	var body struct {
		Batch []json.RawMessage `json:"batch"`
	}
	if err := decodeBody(c.Body, &body); err != nil {
		return nil, err
	}
	if body.Batch == nil || len(body.Batch) > maxBatch {
		return nil, badRequest(`"batch" must be an array of at most %d events`, maxBatch)
	}
	requests, wanted, hasInfo := make([]*appv1.PublishRequest, len(body.Batch)), make([]selection, len(body.Batch)), false
	for i, text := range body.Batch {
		var e event
		var one []*appv1.PublishRequest
		err := decodeBody(text, &e)
		if err == nil {
			one, wanted[i], err = e.translate(c.app)
		}
		if err == nil && len(one) > 1 {
			err = badRequest(`an event in a batch must have one "channel"`)
		}
		if status := api.StatusOf(err); status != nil {
			return nil, api.NewError(status.GetCode(), fmt.Sprintf("batch[%d]: %s", i, status.GetMessage()))
		}
		requests[i], hasInfo = one[0], hasInfo || e.Info != nil
	}
	if err := c.publish(requests); err != nil || !hasInfo {
		return struct{}{}, err
	}
	return map[string]any{"batch": c.countAfterPublishing(requests, wanted)}, nil
}

func decodeBody(body []byte, into any) error {
	err := json.Unmarshal(body, into)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && wrong.Field != "" {
		return badRequest("%q has the wrong type", wrong.Field)
	}
	if err != nil {
		return badRequest("expected a JSON object")
	}
	return nil
}

// translate validates an event. It returns one request for each distinct channel, and the
// attributes that the response must include.
func (e *event) translate(app *pusher.App) (requests []*appv1.PublishRequest, wanted selection, err error) {
	channels := e.Channels
	if e.Channel != "" {
		channels = append(channels, e.Channel)
	}
	switch {
	case e.Name == "":
		return nil, wanted, badRequest(`"name" is required`)
	case pusher.IsReserved(e.Name):
		return nil, wanted, badRequest("the event name %q is reserved for the protocol", names.Clip(e.Name))
	case len(channels) == 0 || len(channels) > maxChannels:
		return nil, wanted, badRequest(`"channel" or "channels" must name between 1 and %d channels`, maxChannels)
	case e.SocketID != "" && !socketIDPattern.MatchString(e.SocketID):
		return nil, wanted, badRequest("invalid socket_id %q: expected digits, a dot and digits", names.Clip(e.SocketID))
	}
	if err := names.CheckEvent(e.Name); err != nil {
		return nil, wanted, badRequest("%v", err)
	}
	data, err := e.encodeData(app.MaxEventBytes)
	if err != nil {
		return nil, wanted, err
	}
	if e.Info != nil {
		if wanted, err = parseSelection(*e.Info, userCount, subscriptionCount); err != nil {
			return nil, wanted, err
		}
	}
	excluded := pusher.SessionID(e.SocketID)
	for _, channel := range slices.Compact(slices.Sorted(slices.Values(channels))) {
		if err := checkChannel(channel); err != nil {
			return nil, wanted, err
		}
		requests = append(requests, &appv1.PublishRequest{Channel: channel, Event: e.Name, Data: data, ExcludeSession: excluded})
	}
	return requests, wanted, nil
}

// encodeData returns the data of the event's publications. The protocol requires a string. Any
// other value is treated like a string that contains its JSON.
func (e *event) encodeData(limit int) ([]byte, error) {
	text := string(e.Data)
	if text == "" {
		return nil, badRequest(`"data" is required`)
	}
	if text[0] == '"' {
		if err := decodeBody(e.Data, &text); err != nil {
			return nil, err
		}
	}
	if len(text) > limit {
		return nil, api.NewError(http.StatusRequestEntityTooLarge, fmt.Sprintf(`"data" is %d bytes long; the limit is %d bytes (see the app's max_event_bytes)`, len(text), limit))
	}
	return pusher.EncodeData(text), nil
}

func checkChannel(channel string) error {
	if err := names.CheckChannel(channel); err != nil {
		return badRequest("%v", err)
	}
	return nil
}

// publish starts the requests in order, waits for all of them, and returns the first error. The rate
// limit refuses all requests or none, because a backend can only repeat the whole call.
func (c *call) publish(requests []*appv1.PublishRequest) (first error) {
	if err := c.AdmitMessages(len(requests)); err != nil {
		return err
	}
	started := make([]func() (proto.Message, error), len(requests))
	for i, q := range requests {
		started[i] = c.Start(q)
	}
	for _, wait := range started {
		_, err := wait()
		first = cmp.Or(first, err)
	}
	return first
}

// countAfterPublishing returns the attributes of each request's channel. It omits the attributes
// that are unavailable, because an error would make the backend publish the events again.
func (c *call) countAfterPublishing(requests []*appv1.PublishRequest, wanted []selection) []attributes {
	var forUsers, forSubscribers []string
	for i, q := range requests {
		if wanted[i][userCount] && pusher.KindOf(q.GetChannel()) == pusher.Presence {
			forUsers = append(forUsers, q.GetChannel())
		}
		if wanted[i][subscriptionCount] {
			forSubscribers = append(forSubscribers, q.GetChannel())
		}
	}
	users, err := c.countUsers(forUsers)
	c.RecordItem(err)
	subscribers, err := c.countSubscribers(forSubscribers)
	c.RecordItem(err)
	all := make([]attributes, len(requests))
	for i, q := range requests {
		all[i] = attributes{}
		for name, counts := range map[string]map[string]int{userCount: users, subscriptionCount: subscribers} {
			if n, known := counts[q.GetChannel()]; known && wanted[i][name] {
				all[i][name] = n
			}
		}
	}
	return all
}
