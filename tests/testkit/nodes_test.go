package testkit

import (
	"os"
	"path/filepath"
	"testing"
)

// fakeTest is a test that ends when the caller says so.
type fakeTest struct {
	testing.TB
	name string
	end  func()
}

func (f *fakeTest) Name() string     { return f.name }
func (f *fakeTest) Cleanup(g func()) { f.end = g }

// newPackage returns the limiter of a test binary that runs three tests at one time.
func newPackage(dir string) *limiter {
	return &limiter{dir: dir, run: "1", limit: 5, parallel: 3, shares: map[string]*share{}}
}

// request reserves n nodes for a new test. The returned channel is closed when it has them.
func request(t *testing.T, l *limiter, name string, n int) (*fakeTest, <-chan struct{}) {
	test, admitted := &fakeTest{TB: t, name: name}, make(chan struct{})
	go func() {
		defer close(admitted)
		if _, err := l.count(test, n); err != nil {
			t.Error(err)
		}
	}()
	return test, admitted
}

func granted(t *testing.T, l *limiter, name string, n int) *fakeTest {
	t.Helper()
	test, admitted := request(t, l, name, n)
	select {
	case <-admitted:
	case <-Context(t).Done():
		t.Fatalf("%s waits for %d nodes", name, n)
	}
	return test
}

func awaitWaiting(t *testing.T, l *limiter, want int) {
	t.Helper()
	Eventually(t, "the tests wait", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.waiting == want
	})
}

func wantTaken(t *testing.T, l *limiter, want int) {
	t.Helper()
	if got, err := l.taken(); got != want || err != nil {
		t.Errorf("taken: got %d, %v; want %d", got, err, want)
	}
}

func TestNodeLimitSpansPackages(t *testing.T) {
	dir := t.TempDir()
	a, b := newPackage(dir), newPackage(dir)
	large := granted(t, a, "TestLarge", 4)
	granted(t, b, "TestFirst", 1)
	_, admitted := request(t, b, "TestSecond", 3)
	awaitWaiting(t, b, 1)
	wantTaken(t, b, 5)
	large.end()
	<-admitted
	wantTaken(t, b, 4)
}

func TestAdmittedTestNeverWaits(t *testing.T) {
	l := newPackage(t.TempDir())
	granted(t, l, "TestTwoClusters", 5)
	granted(t, l, "TestTwoClusters", 3)
	granted(t, l, "TestTwoClusters/sub/test", 1)
	wantTaken(t, l, 9)
}

func TestRestartKeepsShare(t *testing.T) {
	l := newPackage(t.TempDir())
	for range 3 {
		exited, err := l.count(t, 2)
		if err != nil {
			t.Fatal(err)
		}
		exited()
	}
	wantTaken(t, l, 2)
}

func TestPackageAlwaysRunsOneTest(t *testing.T) {
	dir := t.TempDir()
	a, b := newPackage(dir), newPackage(dir)
	hog := granted(t, a, "TestHog", 9)
	parent := granted(t, b, "TestParent", 1)
	_, first := request(t, b, "TestFirst", 1)
	_, second := request(t, b, "TestSecond", 1)
	awaitWaiting(t, b, 2)
	granted(t, b, "TestThird", 1) // otherwise the subtests of TestParent would never run
	hog.end()
	parent.end()
	<-first
	<-second
}

func TestShareOfDeadProcessIsFree(t *testing.T) {
	l := newPackage(t.TempDir())
	name := filepath.Join(l.dir, "1-dead.share")
	if err := os.WriteFile(name, make([]byte, 5), 0o600); err != nil {
		t.Fatal(err)
	}
	wantTaken(t, l, 0)
	if _, err := os.Stat(name); err == nil {
		t.Error("the file of the share still exists")
	}
}
