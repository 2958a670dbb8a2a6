package registry

import (
	"slices"
	"strings"
	"testing"

	"hawser/cluster/admin/api"
	clientv1 "hawser/proto/client/v1"
)

func TestSelectKeys(t *testing.T) {
	long := `"` + strings.Repeat("é", 200) + `"`
	all := []*clientv1.Operation{
		{Key: "a1", Data: []byte("1"), Session: "s1", User: "ann"},
		{Key: "a2", Data: []byte("2")},
		{Key: "a3", Data: []byte(long), Status: "streaming"},
		{Key: "b", Data: []byte(`""`), Status: "streaming"},
	}
	want := []api.StateKey{
		{Key: "a3", Value: long[:maxValuePreviewBytes-1], Truncated: true, Bytes: len(long), Status: "streaming"},
		{Key: "a1", Value: "1", Bytes: 1, Session: "s1", User: "ann"},
	}
	if got := selectKeys(all, "a", 2); got.Total != 3 || !slices.Equal(got.Keys, want) {
		t.Errorf("got %+v, want %+v of 3 keys", got, want)
	}
}
