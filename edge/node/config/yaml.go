package config

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"
)

// parseYAML returns the single YAML document in text, or nil if text is empty. If a value
// needs quotes, which the YAML parser explains poorly, it also returns the value's line number.
func parseYAML(text string) (root *yaml.Node, line int, err error) {
	decoder := yaml.NewDecoder(strings.NewReader(text))
	var document yaml.Node
	if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
		return nil, 0, nil
	} else if err != nil {
		if strings.Contains(err.Error(), "unknown anchor") { // the message quotes the value, which may be a secret
			err = errors.New("a value starts with *, but refers to an unknown anchor; put the value in quotes")
			line, _ := FindMissingQuotes(text)
			return nil, line, err
		}
		if line, why := FindMissingQuotes(text); line > 0 {
			return nil, line, errors.New(why)
		}
		return nil, 0, err
	}
	if err := decoder.Decode(new(yaml.Node)); !errors.Is(err, io.EOF) {
		return nil, 0, errors.New("the file contains a second YAML document; remove the --- separator and merge the two documents")
	}
	return document.Content[0], 0, nil
}

// reservedStart matches a value that starts with a character that has a meaning in YAML. The groups are the
// text before the value, and that character.
var reservedStart = regexp.MustCompile("(^ *|[:-] +|[\\[{,] *)([*!&%@`])")

// maxQuoteTrials limits how often FindMissingQuotes parses a text.
const maxQuoteTrials = 100

// FindMissingQuotes returns the first line of an invalid YAML text on which a value needs quotes, such as
// *.example.org, and a description of the mistake. It returns 0 if there is none.
func FindMissingQuotes(text string) (line int, why string) {
	lines, trials := strings.SplitAfter(text, "\n"), 0
	failure := func(lines []string) string {
		return fmt.Sprint(yaml.Unmarshal([]byte(strings.Join(lines, "")), new(yaml.Node)))
	}
	// The character may also be in a comment, in quotes or in a valid alias. It is the cause only if
	// the error changes without it.
	original := failure(lines)
	for i, l := range lines {
		if strings.HasPrefix(strings.TrimSpace(l), "#") {
			continue
		}
		for _, at := range reservedStart.FindAllStringSubmatchIndex(l, -1) {
			if trials++; trials > maxQuoteTrials {
				return 0, ""
			}
			// Later lines are left out, because an error in them could be the same.
			before := failure(lines[:i+1])
			after := failure(append(lines[:i:i], l[:at[4]]+reservedStart.ReplaceAllString(l[at[4]:], "${1}x")))
			if before == original && after != before {
				return i + 1, fmt.Sprintf("has a value that starts with %s, which has a special meaning in YAML; "+
					"put the value in quotes", l[at[4]:at[5]])
			}
		}
	}
	return 0, ""
}

// findInvisible looks in a line for invisible or space-like characters that YAML treats as
// ordinary text, and describes the first one. It ignores comments. It returns "" if there
// is no such character.
func findInvisible(line string) string {
	code, _, _ := strings.Cut(" "+line, " #")
	for _, r := range code {
		switch {
		case r == '\u00a0':
			return "contains a no-break space (U+00A0); replace it with an ordinary space"
		case r != ' ' && unicode.Is(unicode.Zs, r):
			return fmt.Sprintf("contains an unusual space character (%U); replace it with an ordinary space", r)
		case unicode.Is(unicode.Cf, r):
			return fmt.Sprintf("contains an invisible character (%U); delete it", r)
		}
	}
	return ""
}

// quoteKey quotes an unknown key. In {key:value}, the missing space makes the value a part of the key.
// That part is omitted, because it may be a secret.
func quoteKey(name string) string {
	if key, _, hasValue := strings.Cut(name, ":"); hasValue {
		return fmt.Sprintf("%q (add a space after the colon)", key+":...")
	}
	return fmt.Sprintf("%q", name)
}
