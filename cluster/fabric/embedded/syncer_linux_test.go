package embedded

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// BenchmarkSync reports the CPU time of one round of syncLoop, in which each stream has grown by the given size.
func BenchmarkSync(b *testing.B) {
	cpu := func() int64 {
		var u syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // fails only for invalid arguments
		return u.Utime.Nano() + u.Stime.Nano()
	}
	for _, c := range []struct{ streams, files, bytes int }{{1, 32, 1 << 20}, {1, 256, 1 << 20}, {100, 1, 2000}} {
		b.Run(fmt.Sprintf("streams=%d/files=%d/bytes=%d", c.streams, c.files, c.bytes), func(b *testing.B) {
			check := func(err error) {
				if err != nil {
					b.Fatal(err)
				}
			}
			grow := func(dir string, file, bytes int) {
				path := filepath.Join(dir, blocksName, fmt.Sprint(file, blockSuffix))
				check(os.MkdirAll(filepath.Dir(path), 0o700))
				f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
				check(err)
				_, err = f.Write(make([]byte, bytes))
				check(errors.Join(err, f.Close()))
			}
			s, dirs := newSyncer(b.TempDir()), make([]string, c.streams)
			for i := range dirs {
				dirs[i] = filepath.Join(s.root, fmt.Sprint(i))
				for file := range c.files {
					grow(dirs[i], file, 1)
				}
			}
			check(s.syncDirs(dirs))
			var used int64
			for b.Loop() {
				for _, dir := range dirs {
					grow(dir, 0, c.bytes)
				}
				before := cpu()
				check(s.syncDirs(dirs))
				used += cpu() - before
			}
			b.ReportMetric(float64(used)/1e6/float64(b.N), "cpu-ms/op")
		})
	}
}
