// Package python holds the Python SDK tests that need Go, either to run a real hawser or to
// generate the table of close causes. The SDK itself is in the hawser directory, and
// README.md is its manual.
package python

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"hawser/proto/cause"
)

var rewrite = flag.Bool("rewrite", false, "write the close table")

// causesFile is absolute, because the TestMain of the slow tier changes the working directory.
var causesFile, _ = filepath.Abs("hawser/_causes.py")

const causesHead = `"""The close table. Written from proto/cause by go test ./edge/client/python -run TestCauses -rewrite; do not edit."""

from typing import Final, Literal, NamedTuple

Advice = Literal["retry", "token", "stop"]
"""What a client does after a close: retry, retry with a fresh token, or stop until something is changed."""


class Cause(NamedTuple):
    """One reason for which a connection ends."""

    name: str
    advice: Advice
    sentence: str
    """What happened and what to do."""


CAUSES: Final[dict[int, Cause]] = {
`

// TestCauses verifies that the SDK's table of close causes is up to date with proto/cause.
func TestCauses(t *testing.T) {
	var want bytes.Buffer
	want.WriteString(causesHead)
	for _, row := range cause.All() {
		if row.Code < cause.NodeLost { // used only in records; clients never see these codes
			fmt.Fprintf(&want, "    %d: Cause(%s, %s, %s),\n",
				row.Code, strconv.Quote(row.Name), strconv.Quote(string(row.Advice)), strconv.Quote(row.Sentence))
		}
	}
	want.WriteString("}\n")
	if *rewrite {
		if err := os.WriteFile(causesFile, want.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(causesFile); err != nil || !bytes.Equal(got, want.Bytes()) {
		t.Errorf("%s is stale (%v): run go test ./edge/client/python -run TestCauses -rewrite", causesFile, err)
	}
}
