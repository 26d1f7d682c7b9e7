package extract

import (
	"errors"
	"math"
	"regexp"
	"strconv"
	"strings"
)

// The spellings of NaN, null and infinity in C, C++, Python, Lua, JavaScript and YAML.
var (
	noValue  = regexp.MustCompile(`(?i)^([-+]?(\.?nan[qs]?(\(\w*\))?|1\.#(ind|[qs]nan)0*)|null|none|nil|undefined|n/?a)$`)
	infinite = regexp.MustCompile(`(?i)^[-+]?(\.inf|1\.#inf0*)$`)
)

// parseNumber parses a metric value. The result is NaN if text means "no value", and infinite if
// the number overflows.
func parseNumber(text string) (float64, error) {
	x, err := strconv.ParseFloat(text, 64)
	switch {
	case err == nil, errors.Is(err, strconv.ErrRange):
		return x, nil
	case noValue.MatchString(text):
		return math.NaN(), nil
	case infinite.MatchString(text) && text[0] == '-':
		return math.Inf(-1), nil
	case infinite.MatchString(text):
		return math.Inf(1), nil
	}
	return 0, err
}

// jsonToken matches a string or an unquoted value.
var jsonToken = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|[^\s"{}\[\],:]+`)

// StandardJSON replaces the numbers that JSON cannot represent, but that many programs write. NaN
// becomes null, and an infinity becomes the largest float64 with the same sign.
func StandardJSON(text string) string {
	return jsonToken.ReplaceAllStringFunc(text, func(token string) string {
		if strings.HasPrefix(token, `"`) {
			return token
		}
		switch x, err := parseNumber(token); {
		case err != nil || finite(x):
			return token
		case math.IsNaN(x):
			return "null"
		default:
			return strconv.FormatFloat(math.Copysign(math.MaxFloat64, x), 'g', -1, 64)
		}
	})
}
