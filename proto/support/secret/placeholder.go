package secret

import (
	"regexp"
	"strings"
)

// PlaceholderProblem returns the reason for which the placeholder text is refused. The reason follows
// the name of a key, and does not contain the text.
func PlaceholderProblem(text string) string {
	if filePath.MatchString(unquote(text)) {
		return "is a file path, which anyone could guess; give the secret itself, or, in a node's " +
			"configuration, add _file to the name of the key (_FILE to that of a variable)"
	}
	return "is a placeholder, which anyone could guess; " +
		"hawser does not expand variables or templates, so give the secret itself"
}

// variableName matches the names that people give to variables. It excludes arbitrary mixtures of
// cases and digits, which are common in random secrets.
const variableName = `(?:[A-Z]{3,}\d{0,3}|[a-z]{3,}\d{0,3}|[A-Z][A-Z\d]*(?:_[A-Z\d]+)+|[a-z]+(?:[_.-][a-z]+\d?)+|` +
	`[A-Za-z_.]*(?:[Ss]ecret|SECRET|[Tt]oken|TOKEN|[Pp]assw|PASSW|Key)[\w.]*)`

// wholePlaceholder matches a value that consists of a placeholder.
var wholePlaceholder = regexp.MustCompile(`^(?:` + strings.Join([]string{
	`\$\$?(?:env:)?` + variableName,                          // shells
	`\$\{[\w.:/ -]*\}|\$\{\w+\}.*\}|\$\{\w+:?[-?=+].*\}`,     // shells, Compose, Terraform and Spring
	`\$\([\w ./~<|"'$-]+\)|\$\([\w./-]+ .+\)|` + "`\\w+ .+`", // commands and Kubernetes
	`\$?\{\{.*\}\}|\{%.*%\}|<%.*%>`,                          // Helm, Ansible, GitHub Actions and ERB
	`[#%]?\{(?:\$|env\.)?` + variableName + `\}#?`,           // Caddy, Ruby and format strings
	`%` + variableName + `%|%env\(.+\)%`,                     // Windows and Symfony
	`__` + variableName + `__|@` + variableName + `@`,        // tokens for sed and Maven
	`<(?:` + variableName + `|[A-Za-z]+(?:[ _-][A-Za-z]+)+|path:.+)>`,
	`(?:env|getenv|os\.[Gg]etenv|os\.environ(?:\.get)?|ENV)[(\[].+[)\]]|process\.env\.\w+`, // source code
	`(?:op|ref\+\w+)://.+|vault:.+#.+|arn:aws:(?:secretsmanager|ssm):.+|ENC\[.+\]`,         // secret stores
	`@Microsoft\.(?:KeyVault|AppConfiguration)\(.+\)`,                                      // Azure
	`your-super-secret-jwt-token-with-at-least-32-characters-long`,                         // Supabase
	`(?i:(?:change|replace)[ _-]?(?:me|this|it)|your(?:[ _-][a-z\d]+)*[ _-](?:secret|key|token|password|here))`,
	`(?i:[\w -]*change[ _-](?:me|this|it)[ _-]in[ _-]production)`,
	`a-string-secret-at-least-256-bits-long|a[ -]long[ -]random[ -](?:key|secret|token)`, // jwt.io and the manual
	`redacted(?::[0-9a-f]*)?|\[hidden\]`,                                                 // the output of hawser's own commands
}, "|") + `)$`)

// filePath matches the path of a file. Base64 can start with a slash too, so a path must
// begin with a common directory or consist of lowercase words.
var filePath = regexp.MustCompile(`^(?:file:(?://)?)?(?:` + strings.Join([]string{
	`/(?:run|etc|var|opt|srv|mnt|usr|tmp|app|home|root|data|vault|Users)/[\w./@-]+`,
	`(?:\.{0,2}/)?(?:config|secrets?)/[\w./@-]+`,
	`(?:\.{0,2}|~)(?:/[a-z_.-]{2,}\d?(?:[_.-][a-z\d]+)*)+`,
	`[A-Z]:(?:\\[\w. -]+){2,}`,
}, "|") + `)$`)

// embeddedPlaceholder matches a placeholder within a longer value.
var embeddedPlaceholder = regexp.MustCompile(
	`\$\{` + variableName + `(?::[-?][^}]*)?\}|\{\{(?: [^{}]+ |\.?` + variableName + `)\}\}`)

// credentialPart selects the credential in a URL, an HTTP header or a PostgreSQL connection string.
var credentialPart = regexp.MustCompile(
	`^\w+://[^:/@]*:(.+)@|^(?:[\w-]+: *)?(?:Bearer|Basic) +(.+)$|^[\w-]+: +(.+)$|\bpassword=([^\s&]+)`)

// IsPlaceholder reports whether text is, or contains, something that a person or a program should have
// replaced with a secret, such as ${NAME} or the path of the secret's file. Its patterns are narrow, so
// that they do not match random secrets.
func IsPlaceholder(text string) bool {
	candidates := []string{text}
	if parts := credentialPart.FindStringSubmatch(text); parts != nil {
		candidates = append(candidates, strings.Join(parts[1:], "")) // only one group matches
	}
	for _, candidate := range candidates {
		if wholePlaceholder.MatchString(unquote(candidate)) {
			return true
		}
	}
	// Only the whole text counts as a path, because the value of an HTTP header can be the path of a URL.
	return embeddedPlaceholder.MatchString(text) || filePath.MatchString(unquote(text))
}

func unquote(text string) string { return strings.Trim(text, " \t\r\n\"'“”‘’") }
