package streams

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// LeaderReadSubject returns the subject on which all embedded replicas of a stream receive a Query that only
// the leader responds to. The response has the format of a trusted replica's response.
func LeaderReadSubject(prefix, stream string) string { return "_" + prefix + ".lead." + stream }

// ErrUnreadable reports that a stream lists a message that its leader cannot return.
var ErrUnreadable = errors.New("the stream's leader cannot read a stored message; check its disk")

// A LeaderQuery is a JSApiMsgGetRequest of nats-server. Unlike a direct get, it reaches only the stream's leader.
type LeaderQuery struct {
	Seq     uint64 `json:"seq,omitempty"`
	NextFor string `json:"next_by_subj,omitempty"`
	LastFor string `json:"last_by_subj,omitempty"`
	// IsUsuallyEmpty saves the request that confirms an empty result. An unreadable message then counts as missing.
	IsUsuallyEmpty bool `json:"-"`
}

// A LeaderMessage is the response to a LeaderQuery. Its sequence number is 0 if no message matches.
type LeaderMessage struct {
	Subject string    `json:"subject"`
	Seq     uint64    `json:"seq"`
	Time    time.Time `json:"time"`
	Header  []byte    `json:"hdrs"`
	Data    []byte    `json:"data"`
}

// GetFromLeader reads one message through the JetStream API, whose subjects start with api. That API reports an
// unreadable message as missing (see jsMsgGetRequest in nats-server), so GetFromLeader compares an empty result with the
// stream's count of the subject. It cannot do so for a query that starts after the first sequence number.
func GetFromLeader(ctx context.Context, connection *nats.Conn, api, stream string, q LeaderQuery) (LeaderMessage, error) {
	const tries = 3 // the subject can gain and lose its messages between two requests
	for range tries {
		var got struct{ Message LeaderMessage }
		err := requestAPI(ctx, connection, api+"STREAM.MSG.GET."+stream, q, &got)
		if !HasCode(err, jetstream.JSErrCodeMessageNotFound) {
			return got.Message, err
		}
		if q.IsUsuallyEmpty || q.Seq > 1 {
			return LeaderMessage{}, nil
		}
		var info struct{ State jetstream.StreamState }
		filter := map[string]string{"subjects_filter": q.LastFor + q.NextFor}
		err = requestAPI(ctx, connection, api+"STREAM.INFO."+stream, filter, &info)
		if err != nil || len(info.State.Subjects) == 0 {
			return LeaderMessage{}, err
		}
	}
	return LeaderMessage{}, ErrUnreadable
}

// requestAPI sends a request to the JetStream API. If the API reports a failure, the error is a *jetstream.APIError.
func requestAPI(ctx context.Context, connection *nats.Conn, subject string, request, response any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	reply, err := connection.RequestWithContext(ctx, subject, body)
	if err != nil {
		return err
	}
	envelope := struct {
		Error *jetstream.APIError `json:"error"`
	}{}
	if err := json.Unmarshal(reply.Data, &envelope); err != nil {
		return err
	}
	if envelope.Error != nil {
		return envelope.Error
	}
	return json.Unmarshal(reply.Data, response)
}
