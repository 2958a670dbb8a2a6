package writes

import (
	"encoding/json"
	"reflect"
	"testing"
)

func TestDecodeAckMatchesJSON(t *testing.T) {
	for _, text := range []string{
		`{"stream":"HW_hw_a","seq":17}`,
		`{"stream":"a","domain":"d","seq":1}`,
		`{"stream":"a","seq":1,"duplicate":true}`,
		`{"error":{"code":503,"err_code":10054},"stream":"a","seq":0}`,
		`{"stream":"\u0061","seq":1}`,
		`{"stream":"a","seq":1`,
		`{"stream":"a","seq":-1}`,
		`a","seq":1}`,
		``,
	} {
		var want Ack
		wantErr := json.Unmarshal([]byte(text), &want)
		if got, err := decodeAck([]byte(text)); (err == nil) != (wantErr == nil) || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v, want %+v, %v", text, got, err, want, wantErr)
		}
	}
}
