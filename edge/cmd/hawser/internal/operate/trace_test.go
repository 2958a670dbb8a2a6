package operate

import (
	"strings"
	"testing"

	"hawser/edge/cmd/hawser/internal/command"
)

// TestTrace verifies the output of live traces and of trace message.
func TestTrace(t *testing.T) {
	f := hawser.Cluster(t, nil)
	for _, tt := range []struct {
		words string
		code  int
		want  string
	}{
		{"trace channel acme news --count 2", command.ExitOK, "delivered          news #7, to 2 connections, missed by 1"},
		{"trace user ann --tenant acme --count 1", command.ExitOK, "following          on n1, n2, n3"},
		{"trace session acme s1 --count 2 -o json", command.ExitOK, `"seq":7`},
		{"trace message acme news 7", command.ExitOK, "  delivered  "},
		{"trace message acme news order-9", command.ExitOK, "order-9"},
		{"trace message acme news 0", command.ExitUsage, "start at 1"},
		{"trace channel other news", command.ExitFailed, "tenant other not found"},
	} {
		if r := f.Run(strings.Fields(tt.words)...); r.Code != tt.code || !strings.Contains(r.Stdout+r.Stderr, tt.want) {
			t.Errorf("%s: got %+v, want %d and %q", tt.words, r, tt.code, tt.want)
		}
	}
}
