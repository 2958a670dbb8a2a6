package main

import (
	"bytes"
	"os"
	"testing"
)

// TestFresh verifies that the SDK's table of close causes is up to date with proto/cause.
func TestFresh(t *testing.T) {
	got, err := os.ReadFile("../../src/causes.ts")
	if err != nil {
		t.Fatal(err)
	}
	var want bytes.Buffer
	write(&want)
	if !bytes.Equal(got, want.Bytes()) {
		t.Errorf("%s is stale: run go run ./edge/client/js/internal/gen, then npm run build in edge/client/js", target)
	}
}

// TestAPIFresh verifies that the backend client's types are up to date with the API's schema.
func TestAPIFresh(t *testing.T) {
	const root = "../../../../../"
	source, err := os.ReadFile(root + apiSource)
	if err != nil {
		t.Fatal(err)
	}
	var want bytes.Buffer
	if err := writeAPI(&want, source); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(root + apiTarget); err != nil || !bytes.Equal(got, want.Bytes()) {
		t.Errorf("%s is stale (%v): run go run ./edge/client/js/internal/gen, then npm run build in edge/client/js", apiTarget, err)
	}
}
