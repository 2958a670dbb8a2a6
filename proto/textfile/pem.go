package textfile

import (
	"os"
	"regexp"
	"strings"
	"time"
)

// IsPEM reports whether a setting that usually holds the path of a PEM file holds the text itself.
// Some platforms can pass environment variables to a process, but cannot mount files.
// IsPEM also recognizes malformed keys, which a "file not found" error would otherwise print.
func IsPEM(path string) bool {
	return strings.Contains(path, "-----BEGIN ") || strings.Contains(path, " KEY---") || bareKey.MatchString(path)
}

// bareKey matches the base64 encoding of a DER sequence or of PEM text.
var bareKey = regexp.MustCompile(`^\s*(M[A-I]|LS0t)[\sA-Za-z0-9+/=\\]{60,}$`)

// Name returns a path for use in a message. It hides PEM text, which may be a private key.
func Name(path string) string {
	if IsPEM(path) {
		return "[PEM text]"
	}
	return path
}

// ModTime returns when a file was last modified, or the zero time for PEM text.
func ModTime(path string) (time.Time, error) {
	if IsPEM(path) {
		return time.Time{}, nil
	}
	info, err := os.Stat(path)
	if err != nil {
		return time.Time{}, err
	}
	return info.ModTime(), nil
}

// joinedBlocks matches the place where two PEM files were concatenated, if the first one lacked its final line
// break or the second one had a byte order mark. pem.Decode would silently skip a block there.
var joinedBlocks = regexp.MustCompile(`(?m)^(-----END [A-Z0-9 ]+-----)(?:[ \t]*|\s*\x{feff})(-----BEGIN )`)

func separateBlocks(text string) string { return joinedBlocks.ReplaceAllString(text, "$1\n$2") }

// pemBlock matches a block whose line breaks may be missing. NATS credentials end with six dashes.
var pemBlock = regexp.MustCompile(`(-{5,}BEGIN [A-Z0-9 ]+-{5,})([\sA-Za-z0-9+/=._-]*?)(-{5,}END [A-Z0-9 ]+-{5,})`)

// restorePEM repairs PEM text whose line breaks have become spaces or the characters \n, as happens
// in environment variables. It drops everything between the blocks.
func restorePEM(text string) string {
	var b strings.Builder
	breaks := strings.NewReplacer(`\n`, "\n", `\r`, "", "----------BEGIN ", "-----\n-----BEGIN ")
	for _, block := range pemBlock.FindAllStringSubmatch(breaks.Replace(text), -1) {
		b.WriteString(block[1] + "\n" + strings.Join(strings.Fields(block[2]), "") + "\n" + block[3] + "\n")
	}
	if b.Len() == 0 {
		return text // the parser of the caller explains what is wrong
	}
	return b.String()
}
