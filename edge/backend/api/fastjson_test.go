package api

import (
	"bytes"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

// publishBodies lists publish requests, and whether decodePublications decodes each one.
var publishBodies = map[string]bool{
	`{"tenant":"demo","channel":"news","data":{"a":[1,"}\\"]}}`:                           true,
	` { "tenant" : "demo" , "channel" : "n\u0065ws" , "data" : null } `:                   true,
	`{"channel":"x","channel":"news","data":"\"","idempotency_key":"k","tags":{"a":"b"}}`: true,
	`{"tenant":"demo","channel":"unknown","event":"e","tags":{"a":"b"},"tags":{"c":1}}`:   true,
	`{}`: true,
	`{"tenant":"demo","channel":"news","data":1,"data_base64":"AA=="}`: false,
	`{"tenant":"demo","channel":"news","idempotency_key":17}`:          false,
	`{"tenant":"demo","channel":"news","sender":{"user":"ann"}}`:       false,
	`{"tenant":null,"ch\u0061nnel":"news"}`:                            false,
	`{"chanel":"news"}`:                                                false,
	`{"channel":7}`:                                                    false,
	`{"tags":{"a":{}}}`:                                                false,
	`{"channel":"news","data":}`:                                       false,
	"{\"data\":\"\xff\"}":                                              false,
	"\uFEFF{}":                                                         false,
	`[]`:                                                               false,
}

func batchOf(publish string, n int) string {
	return `{"commands":[` + strings.Repeat(`,{"publish":`+publish+`}`, n)[1:] + `]}`
}

func TestDecodePublicationsCoverage(t *testing.T) {
	for body, want := range publishBodies {
		single := decodePublications([]byte(body), new(appv1.PublishRequest))
		batch := decodePublications([]byte(batchOf(body, 2)), new(appv1.BatchRequest))
		if single != want || batch != want {
			t.Errorf("%s: got %v alone and %v in a batch, want %v", body, single, batch, want)
		}
	}
}

// decodePublications must either produce the same message as the general decoder or leave
// the message empty.
func FuzzDecodePublications(f *testing.F) {
	for body := range publishBodies {
		f.Add([]byte(body))
		f.Add([]byte(batchOf(body, 2)))
	}
	for _, body := range []string{`{"tags":null}`, `{"tags":[]}`, `{"tags":"a"}`, `{"commands":null}`, `{"commands":[{}]}`, `{"commands":[null]}`,
		`{"commands":[{"publish":{},"send":{}}]}`, `{"commands":[{"publish":{}},{"send":{}}]}`, `{"commands":[{"publish":{}}],"commands":[]}`,
		`{"commands":[{"publish":{"channel":"a"},"publish":{"data":1}}]}`, `{"commands":[{"publish":null}]}`, `{"commands":[],"other":1}`} {
		f.Add([]byte(body))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		for _, got := range []proto.Message{new(appv1.PublishRequest), new(appv1.BatchRequest)} {
			want := proto.Clone(got)
			if decodePublications(raw, got) {
				if err := codec.UnmarshalMessage(raw, want); err != nil {
					t.Fatalf("%s: accepted, but the general decoder returns %v", raw, err)
				}
			}
			if !proto.Equal(got, want) {
				t.Fatalf("%s: got %v, want %v", raw, got, want)
			}
		}
	})
}

func TestAppendBatchResponse(t *testing.T) {
	for _, m := range []*appv1.BatchResponse{{}, {Failed: 1, Answers: []*appv1.BatchResponse_Answer{
		{Body: &appv1.BatchResponse_Answer_Publish{Publish: &appv1.PublishResponse{}}},
		{Body: &appv1.BatchResponse_Answer_Publish{Publish: &appv1.PublishResponse{Position: &clientv1.Position{Incarnation: "e", Seq: 7}}}},
		{Body: &appv1.BatchResponse_Answer_Error{Error: &clientv1.Error{Code: 404, Message: "<no>"}}},
		{Body: &appv1.BatchResponse_Answer_Send{Send: &appv1.SendResponse{}}},
	}}} {
		if got, want := appendBatchResponse(nil, m), codec.AppendMessage(nil, m); !bytes.Equal(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
