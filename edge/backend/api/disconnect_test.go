package api

import (
	"fmt"
	"strings"
	"testing"
)

func TestDisconnectRejectsInvalidCloseCodes(t *testing.T) {
	url, key, _ := serve(t, Config{}, &cluster{})
	for _, code := range []int{999, 1006, 2999, 5000, 1<<16 + 4000} {
		status, got := post(t, url+"/v1/disconnect", key, fmt.Sprintf(`{"tenant":"demo","user":"ann","code":%d}`, code))
		if status != 400 || !strings.Contains(got, "3000 to 4999") {
			t.Errorf("code %d: got %d %s, want 400 with the valid codes", code, status, got)
		}
	}
}
