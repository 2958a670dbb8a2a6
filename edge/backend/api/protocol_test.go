package api

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	appv1 "hawser/proto/app/v1"
	"hawser/proto/codec"
)

// readExamples returns the request and the response that the manual shows for each method.
func readExamples(t *testing.T) map[string][]string {
	t.Helper()
	text, err := os.ReadFile("../../../deploy/manual/apps/api.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := map[string][]string{}
	for _, row := range regexp.MustCompile("(?m)^\\| `(\\w+)` \\| [\\w ]+ \\| `(\\{.*?\\})` \\| `(\\{.*?\\})` \\|$").FindAllStringSubmatch(string(text), -1) {
		rows[row[1]] = row[2:]
	}
	return rows
}

// TestProtocolPage verifies that the manual has an example for each method and that the
// examples match the schema.
func TestProtocolPage(t *testing.T) {
	rows := readExamples(t)
	methods := appv1.File_app_v1_app_proto.Services().ByName("App").Methods()
	for i := range methods.Len() {
		m := methods.Get(i)
		examples := rows[strings.ToLower(string(m.Name()))]
		if len(examples) != 2 {
			t.Errorf("%s: want a row with a request and an answer", m.Name())
			continue
		}
		for j, d := range []protoreflect.MessageDescriptor{m.Input(), m.Output()} {
			if err := codec.UnmarshalMessage([]byte(examples[j]), dynamicpb.NewMessage(d)); err != nil {
				t.Errorf("%s: %s: %v", m.Name(), examples[j], err)
			}
		}
	}
}
