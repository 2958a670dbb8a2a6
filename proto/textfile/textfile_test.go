package textfile_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hawser/proto/textfile"
)

func TestRead(t *testing.T) {
	for name, test := range map[string]struct{ raw, want string }{
		"plain":                 {"größe\r\n", "größe\r\n"},
		"empty":                 {"", ""},
		"UTF-8 with a mark":     {"\xef\xbb\xbfab", "ab"},
		"one mark is cut off":   {"\xef\xbb\xbf\xef\xbb\xbfab", "\ufeffab"},
		"UTF-16, little endian": {"\xff\xfea\x00\x3d\xd8\x00\xde", "a😀"},
		"only a mark":           {"\xff\xfe", ""},
		"UTF-16, long":          {"\xff\xfe" + strings.Repeat("\xac\x20", 9000), strings.Repeat("€", 9000)},
		"UTF-16, big endian":    {"\xfe\xff\x00a\x00\n", "a\n"},
	} {
		path := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(path, []byte(test.raw), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := textfile.Read(path); err != nil || got != test.want {
			t.Errorf("%s: got %q, %v, want %q", name, got, err, test.want)
		}
	}
	if _, err := textfile.Read("/nowhere/file"); err == nil || !strings.Contains(err.Error(), "/nowhere/file") {
		t.Errorf("missing: got %v, want its path", err)
	}
}

func TestOtherEncodingsAreRefused(t *testing.T) {
	for name, test := range map[string]struct{ raw, want string }{
		"UTF-16 without a mark":     {"a\x00b\x00", "NUL bytes"},
		"UTF-32":                    {"\xff\xfe\x00\x00a\x00\x00\x00", "NUL bytes"},
		"Windows-1252":              {"gr\xf6\xdfe", "invalid UTF-8"},
		"Windows-1252 after a mark": {"\ufeffgr\xf6\xdfe", "invalid UTF-8"},
	} {
		path := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(path, []byte(test.raw), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := textfile.Read(path)
		if err == nil || !strings.HasPrefix(err.Error(), path) || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v, want the path and %q", name, err, test.want)
		}
	}
}
