package secret

import (
	"regexp"
	"strings"
)

// PlaceholderProblem is the reason for which a placeholder is refused. It follows the name of a key.
const PlaceholderProblem = "is a placeholder, which anyone could guess; " +
	"hawser does not expand variables or templates, so give the secret itself"

// variableName matches the names that people give to variables. It excludes arbitrary mixtures of
// cases and digits, which are common in random secrets.
const variableName = `(?:[A-Z]{3,}\d{0,3}|[a-z]{3,}\d{0,3}|[A-Z][A-Z\d]*(?:_[A-Z\d]+)+|[a-z]+(?:[_.-][a-z]+\d?)+|` +
	`[A-Za-z_.]*(?:[Ss]ecret|SECRET|[Tt]oken|TOKEN|[Pp]assw|PASSW|Key)[\w.]*)`

// wholePlaceholder matches a value that consists of a placeholder.
var wholePlaceholder = regexp.MustCompile(`^(?:` + strings.Join([]string{
	`\$\$?(?:env:)?` + variableName,                      // shells
	`\$\{[\w.:/ -]*\}|\$\{\w+\}.*\}|\$\{\w+:?[-?=+].*\}`, // shells, Compose, Terraform and Spring
	`\$\([\w ./~<|"'$-]+\)|` + "`\\w+ .+`",               // commands and Kubernetes
	`\$?\{\{.*\}\}|\{%.*%\}|<%.*%>`,                      // Helm, Ansible, GitHub Actions and ERB
	`[#%]?\{(?:\$|env\.)?` + variableName + `\}#?`,       // Caddy, Ruby and format strings
	`%` + variableName + `%|%env\(.+\)%`,                 // Windows and Symfony
	`__` + variableName + `__|@` + variableName + `@`,    // tokens for sed and Maven
	`<(?:` + variableName + `|[A-Za-z]+(?:[ _-][A-Za-z]+)+|path:.+)>`,
	`(?:env|getenv|os\.[Gg]etenv|os\.environ(?:\.get)?|ENV)[(\[].+[)\]]|process\.env\.\w+`, // source code
	`(?:op|ref\+\w+)://.+|vault:.+#.+|arn:aws:(?:secretsmanager|ssm):.+|ENC\[.+\]`,         // secret stores
	`(?i:(?:change|replace)[ _-]?(?:me|this|it)|your(?:[ _-][a-z\d]+)*[ _-](?:secret|key|token|password|here))`,
	`redacted(?::[0-9a-f]*)?|\[hidden\]`, // the output of hawser's own commands
}, "|") + `)$`)

// embeddedPlaceholder matches a placeholder within a longer value.
var embeddedPlaceholder = regexp.MustCompile(
	`\$\{` + variableName + `(?::[-?][^}]*)?\}|\{\{(?: [^{}]+ |\.?` + variableName + `)\}\}`)

// credentialPart selects the credential in a URL, an HTTP header or a PostgreSQL connection string.
var credentialPart = regexp.MustCompile(
	`^\w+://[^:/@]*:(.+)@|^(?:[\w-]+: *)?(?:Bearer|Basic) +(.+)$|^[\w-]+: +(.+)$|\bpassword=([^\s&]+)`)

// IsPlaceholder reports whether text is, or contains, something that a person or a program should have
// replaced with a secret, such as ${NAME}. Its patterns are narrow, so that they do not match
// random secrets.
func IsPlaceholder(text string) bool {
	candidates := []string{text}
	if parts := credentialPart.FindStringSubmatch(text); parts != nil {
		candidates = append(candidates, strings.Join(parts[1:], "")) // only one group matches
	}
	for _, candidate := range candidates {
		if wholePlaceholder.MatchString(strings.Trim(candidate, " \t\r\n\"'“”‘’")) {
			return true
		}
	}
	return embeddedPlaceholder.MatchString(text)
}
