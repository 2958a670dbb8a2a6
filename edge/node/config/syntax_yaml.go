package config

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// parseYAML returns the one document of text, nil when there is none. line is
// that of the mistake, where it is one of those that the parser has no words for.
func parseYAML(text string) (root *yaml.Node, line int, err error) {
	decoder := yaml.NewDecoder(strings.NewReader(text))
	var document yaml.Node
	if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
		return nil, 0, nil
	} else if err != nil {
		if line, why := misspelt(text); line > 0 {
			return nil, line, errors.New(why)
		}
		return nil, 0, err
	}
	if err := decoder.Decode(new(yaml.Node)); !errors.Is(err, io.EOF) {
		return nil, 0, errors.New("want one parseYAML document, found a second after ---")
	}
	return document.Content[0], 0, nil
}

// misspelt finds the first line that is no parseYAML though it looks like it, as
// editors, keyboards and web pages make them; 0 without one.
func misspelt(text string) (line int, why string) {
	for l := range strings.Lines(text) {
		line++
		bare := strings.TrimLeft(l, " \t")
		switch {
		case !utf8.ValidString(l):
			return line, "a character is not in UTF-8: save the file in that encoding"
		case strings.Contains(l[:len(l)-len(bare)], "\t"):
			return line, "begins with a tab: indent with spaces"
		case findInvisible(l) != "":
			return line, findInvisible(l)
		case strings.HasPrefix(bare, "```"):
			return line, "is the fence of a code block: leave it out"
		}
	}
	return 0, ""
}

// findInvisible describes the first character of a line, outside of its comment, that looks like
// a space or like nothing but is ordinary text to parseYAML. It returns "" if there is none.
func findInvisible(line string) string {
	code, _, _ := strings.Cut(" "+line, " #")
	for _, r := range code {
		switch {
		case r == '\u00a0':
			return "has a no-break space (U+00A0): replace it with an ordinary space"
		case r != ' ' && unicode.Is(unicode.Zs, r):
			return fmt.Sprintf("has an unusual space (%U): replace it with an ordinary space", r)
		case unicode.Is(unicode.Cf, r):
			return fmt.Sprintf("has an invisible character (%U): delete it", r)
		}
	}
	return ""
}
