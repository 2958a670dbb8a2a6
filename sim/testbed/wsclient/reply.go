package wsclient

import (
	"encoding/json"
	"fmt"
)

// Reply is a server message in the JSON protocol. It is defined independently of hawser's
// codec so that tests can detect bugs in the codec.
type Reply struct {
	ID        uint32 `json:"id"`
	Connected *struct {
		Session     string `json:"session"`
		ResumeToken string `json:"resume_token"`
		Node        string `json:"node"`
		User        string `json:"user"`
		Resumed     bool   `json:"resumed"`
		PingMs      int    `json:"ping_ms"`
		ExpiresMs   int    `json:"expires_ms"`
	} `json:"connected"`
	Subscribed *struct {
		Channel   string          `json:"channel"`
		Position  json.RawMessage `json:"position"`
		Recovered bool            `json:"recovered"`
	} `json:"subscribed"`
	Unsubscribed *struct {
		Channel string `json:"channel"`
	} `json:"unsubscribed"`
	Published *struct{} `json:"published"`
	RPC       *struct {
		Data json.RawMessage `json:"data"`
	} `json:"rpc"`
	Refreshed *struct {
		ExpiresMs int `json:"expires_ms"`
	} `json:"refreshed"`
	Pong        *struct{}     `json:"pong"`
	Error       *CommandError `json:"error"`
	Publication *struct {
		Channel     string          `json:"channel"`
		Seq         uint64          `json:"seq"`
		Data        json.RawMessage `json:"data"`
		DataBase64  []byte          `json:"data_base64"`
		Traceparent string          `json:"traceparent"`
	} `json:"publication"`
	Direct *struct {
		Data json.RawMessage `json:"data"`
	} `json:"direct"`
	Disconnect *struct {
		Code         int    `json:"code"`
		Reason       string `json:"reason"`
		Reconnect    bool   `json:"reconnect"`
		RetryAfterMs int    `json:"retry_after_ms"`
	} `json:"disconnect"`

	Degraded *struct {
		On     bool   `json:"on"`
		Reason string `json:"reason"`
	} `json:"degraded"`

	Text string // the message exactly as it was received
}

// CommandError is the error object in the server's response to a command.
type CommandError struct {
	Code      int    `json:"code"`
	Message   string `json:"message"`
	Temporary bool   `json:"temporary"`
}

// parseReplies decodes a JSON object or an array of objects.
func parseReplies(payload []byte) ([]Reply, error) {
	texts := SplitArray(string(payload))
	replies := make([]Reply, len(texts))
	for i, text := range texts {
		if err := json.Unmarshal([]byte(text), &replies[i]); err != nil {
			return nil, fmt.Errorf("%s: %w", text, err)
		}
		replies[i].Text = text
	}
	return replies, nil
}
