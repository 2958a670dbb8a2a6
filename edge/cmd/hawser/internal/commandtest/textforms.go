package commandtest

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"
)

// textForms holds the text encodings that editors and PowerShell produce.
var textForms = map[string]func(string) []byte{
	"UTF-8":          func(text string) []byte { return []byte(text) },
	"UTF-8 with BOM": func(text string) []byte { return []byte("\ufeff" + text) },
	"UTF-16": func(text string) []byte {
		b := []byte{0xff, 0xfe}
		for _, unit := range utf16.Encode([]rune(strings.ReplaceAll(text, "\n", "\r\n"))) {
			b = binary.LittleEndian.AppendUint16(b, unit)
		}
		return b
	},
}

// TextForms runs the test function once for each encoding in textForms. Each run gets a
// file that contains the given text in that encoding.
func TextForms(t *testing.T, text string, test func(t *testing.T, path string)) {
	for name, encode := range textForms {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "file")
			if err := os.WriteFile(path, encode(text), 0o600); err != nil {
				t.Fatal(err)
			}
			test(t, path)
		})
	}
}
