package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"regexp"
	"strings"
)

// names holds the names that the owner has chosen.
type names struct {
	module    string // the repository's address without its scheme
	npm       string
	python    string
	image     string
	downloads string // URL of a release's files, which may contain the word VERSION
}

const (
	hostName = `[a-z0-9][a-z0-9-]*(\.[a-z0-9][a-z0-9-]*)+`
	word     = `[a-z0-9]+([._-][a-z0-9]+)*`
)

// reservedElement matches the parts of a module path that have a special meaning to the go command.
var reservedElement = regexp.MustCompile(`/(internal|vendor)(/|$)|/v[0-9.]+$`)

// lastModulePath is the limit up to which Go initializes package xconnect before net/http. See that package.
const lastModulePath = "vendor/"

// schemeAndHost matches the part of an address in which case does not matter.
var schemeAndHost = regexp.MustCompile(`^(\w+://)?[^/]*`)

// parseNames reads and validates the command line.
func parseNames(args []string) (names, error) {
	var n names
	options := []struct {
		name, usage, pattern, example string
		value                         *string
	}{
		{"repository", "HTTPS address of the Git repository, without a port",
			`https://` + hostName + `(/\w([\w.-]*\w)?)+`, "https://git.example.org/team/hawser.git", &n.module},
		{"npm", "name of the npm package, in lower case", `(@` + word + `/)?` + word, "@team/hawser", &n.npm},
		{"python", "name of the Python distribution, in lower case", word, "team-hawser", &n.python},
		{"image", "image repository, with its registry and without a tag",
			hostName + `(:[0-9]+)?(/` + word + `)+`, "registry.example.org/team/hawser", &n.image},
		{"downloads", "HTTPS address of a release's files (optional)",
			`(https://` + hostName + `(:[0-9]+)?(/[\w.-]+)*)?`, "https://example.org/hawser/vVERSION", &n.downloads},
	}
	flags := flag.NewFlagSet("rename", flag.ContinueOnError)
	for _, o := range options {
		flags.StringVar(o.value, o.name, "", o.usage+", such as "+o.example)
	}
	err := flags.Parse(args)
	if err != nil {
		return n, err
	}
	if flags.NArg() > 0 {
		return n, fmt.Errorf("unexpected argument %q; this command accepts only flags", flags.Arg(0))
	}
	for _, address := range []*string{&n.module, &n.image, &n.downloads} {
		*address = schemeAndHost.ReplaceAllStringFunc(strings.TrimRight(*address, "/"), strings.ToLower)
	}
	for _, o := range options {
		if !regexp.MustCompile(`^` + o.pattern + `$`).MatchString(*o.value) {
			err = errors.Join(err, fmt.Errorf("invalid -%s value %q: must be the %s, such as %s", o.name, *o.value, o.usage, o.example))
		}
	}
	n.module = strings.TrimPrefix(n.module, "https://")
	if strings.HasPrefix(n.module, "github.com/") {
		n.module = strings.TrimSuffix(n.module, ".git") // the go command rejects the suffix on this host
	}
	if element := reservedElement.FindString(n.module); element != "" {
		err = errors.Join(err, fmt.Errorf("invalid -repository value: %q has a special meaning in a Go module path", element))
	}
	if n.module > lastModulePath {
		err = errors.Join(err, fmt.Errorf("invalid -repository value: the module path %s sorts after %q, which would turn off "+
			"WebSockets over HTTP/2; use another host name, for example one without www", n.module, lastModulePath))
	}
	n.downloads = cmp.Or(n.downloads, n.homepage()+"/releases/download/vVERSION")
	return n, err
}

func (n names) homepage() string { return "https://" + strings.TrimSuffix(n.module, ".git") }

// fill replaces the placeholders in a passage of places.txt.
func (n names) fill(passage, version string) string {
	return strings.NewReplacer(
		"{module}", n.module,
		"{homepage}", n.homepage(),
		"{npm}", n.npm,
		"{python}", n.python,
		"{image}", n.image,
		"{downloads}", strings.ReplaceAll(n.downloads, "VERSION", version),
		"{version}", version,
	).Replace(passage)
}
