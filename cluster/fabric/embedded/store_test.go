package embedded

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// fakeStream makes a store appear to contain a stream.
func fakeStream(t *testing.T, dataDir, sub string) {
	t.Helper()
	dir := filepath.Join(dataDir, sub, "jetstream", "$G", "streams", "S")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
}

func writeStampFile(t *testing.T, dataDir, sub, content string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Join(dataDir, sub), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dataDir, sub, stampFile), []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

func standalone(dataDir string) Config { return Config{StoreDir: dataDir} }

func clustered(dataDir, name string) Config {
	return Config{StoreDir: dataDir, Cluster: Cluster{Name: name}}
}

// mustOpen opens and releases a store.
func mustOpen(t *testing.T, e Config) {
	t.Helper()
	s, err := openStore(e)
	if err != nil {
		t.Fatalf("open store: %v", err)
	}
	s.release()
}

// mustRefuse verifies that opening the store fails with an error that contains all of the
// given strings.
func mustRefuse(t *testing.T, e Config, parts ...string) {
	t.Helper()
	s, err := openStore(e)
	if err == nil {
		s.release()
		t.Fatal("a store was opened that must be refused")
	}
	for _, part := range parts {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("got %q, want %q in it", err, part)
		}
	}
}

func TestStoreOpensAgainInItsMode(t *testing.T) {
	for _, e := range []Config{standalone(t.TempDir()), clustered(t.TempDir(), "c")} {
		mustOpen(t, e)
		fakeStream(t, e.StoreDir, dirStandalone)
		if e.Cluster.Name != "" {
			e.AcceptFreshStore = true
		}
		mustOpen(t, e)
	}
}

func TestStoreRefusesAnotherMode(t *testing.T) {
	dir := t.TempDir()
	mustOpen(t, clustered(dir, "one"))
	mustRefuse(t, clustered(dir, "two"), `"cluster:one"`, `"cluster:two"`, "delete its streams", "nats stream backup")
	// Simulate a standalone store that was manually moved to the cluster directory.
	dir = t.TempDir()
	writeStampFile(t, dir, dirCluster, "mode=standalone\n")
	mustRefuse(t, clustered(dir, "one"), `"standalone"`, "delete its streams")
	writeStampFile(t, dir, dirStandalone, "mode=cluster:one\n")
	mustRefuse(t, standalone(dir), `"cluster:one"`, "another data directory")
}

func TestStoreRefusesStreamsWithoutStamp(t *testing.T) {
	dir := t.TempDir()
	fakeStream(t, dir, dirStandalone)
	mustRefuse(t, standalone(dir), stampFile, "mode=standalone")
	writeStampFile(t, dir, dirStandalone, "mode=standalone\n") // follow the advice in the error
	mustOpen(t, standalone(dir))
}

func TestStoreRefusesADamagedStamp(t *testing.T) {
	for _, content := range []string{"", "standalone\n", "accepted=nats-cluster\n", "mode=\n"} {
		dir := t.TempDir()
		writeStampFile(t, dir, dirStandalone, content)
		mustRefuse(t, standalone(dir), "mode=")
	}
}

func TestStoreRefusesToHideTheOtherModesStreams(t *testing.T) {
	dir := t.TempDir()
	mustOpen(t, standalone(dir))
	fakeStream(t, dir, dirStandalone)
	mustRefuse(t, clustered(dir, "c"), dirStandalone, "cannot be used in the current mode", "nats.accept_fresh_store")
	accepting := clustered(dir, "c")
	accepting.AcceptFreshStore = true
	mustOpen(t, accepting)
	mustOpen(t, clustered(dir, "c")) // the choice was recorded
	mustOpen(t, standalone(dir))     // the old mode still has its streams
	fakeStream(t, dir, dirCluster)
	mustRefuse(t, standalone(dir), dirCluster) // standalone mode would now hide the cluster's streams
}

func TestStoreIsForOneProcess(t *testing.T) {
	dir := t.TempDir()
	s, err := openStore(standalone(dir))
	if err != nil {
		t.Fatal(err)
	}
	defer s.release()
	mustRefuse(t, standalone(dir), "in use by another process", "data directory")
}

func TestStoreDirWithGlobCharacters(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a[b]*?c")
	fakeStream(t, dir, dirStandalone)
	mustRefuse(t, standalone(dir), stampFile)
}

func TestStoreDirThatCannotBeMade(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	mustRefuse(t, standalone(file), "cannot create the NATS store")
}
