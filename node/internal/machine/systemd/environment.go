package systemd

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
)

// controlsSince is the first version that accepts control characters other than tab and line feed in
// the value of a variable.
const controlsSince = 247

var (
	// variable matches an assignment to a name that systemd accepts.
	variable = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*=`)
	quoted   = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "`", "\\`", "$", `\$`)
)

// A VersionFunc queries the version of the running systemd, as Version does.
type VersionFunc func(context.Context) (int, error)

// Environment formats env as an EnvironmentFile (systemd.exec(5)).
//
// systemd writes an assignment that it rejects to the journal, and the value may be a secret. The file
// therefore lacks such variables, and is usable even if omitted is not nil. That error names them, but
// never quotes a value. The version is queried only if a value has a control character.
func Environment(ctx context.Context, env []string, version VersionFunc) (file string, omitted error) {
	once := sync.OnceValues(func() (int, error) { return version(ctx) })
	var out strings.Builder
	for _, kv := range env {
		if !variable.MatchString(kv) {
			continue
		}
		name, value, _ := strings.Cut(kv, "=")
		switch err := checkValue(value, once); {
		case err == nil:
			out.WriteString(name + `="` + quoted.Replace(value) + "\"\n")
		case omitted == nil:
			omitted = fmt.Errorf("%s %w", name, err)
		default:
			omitted = fmt.Errorf("%w; %s %w", omitted, name, err)
		}
	}
	return out.String(), omitted
}

// checkValue returns an error if systemd may reject a value. Its text follows the variable's name.
func checkValue(value string, version func() (int, error)) error {
	if !utf8.ValidString(value) || strings.ContainsFunc(value, func(r rune) bool { return r == 0 || unicode.Is(unicode.Noncharacter_Code_Point, r) }) {
		return errors.New("is not UTF-8 text, which systemd requires; use base64")
	}
	i := strings.IndexFunc(value, func(r rune) bool { return r < ' ' && r != '\t' && r != '\n' || r == 0x7f })
	if i < 0 {
		return nil
	}
	what := "a control character"
	if value[i] == '\r' {
		what = "a carriage return"
	}
	switch v, err := version(); {
	case err != nil:
		return fmt.Errorf("has %s, and the version of systemd is unknown: %w", what, err)
	case v < controlsSince:
		return fmt.Errorf("has %s, which systemd %d rejects; remove it, or use base64", what, v)
	}
	return nil
}
