package yamlfile

import (
	"encoding"
	"fmt"
	"reflect"
	"regexp"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
)

// form returns a description of the values that type t accepts, such as "true or false", for use in
// error messages.
func form(t reflect.Type) string {
	switch {
	case t == durationType:
		return "a duration such as 30s, 6m or 1h30m"
	case isText(t):
		return "a single value"
	case t.Kind() == reflect.String:
		return "text"
	case t.Kind() == reflect.Bool:
		return "true or false"
	case t.Kind() == reflect.Uint64:
		return "a non-negative whole number"
	case t.Kind() == reflect.Float64:
		return "a number"
	}
	return "a whole number"
}

var groupedDigits = regexp.MustCompile(`^\d+(_\d+)+$`)

// setText parses text into v, the value of field f. Numbers are always decimal.
func setText(v reflect.Value, f field, text string) error {
	if v.Kind() != reflect.String && groupedDigits.MatchString(text) {
		text = strings.ReplaceAll(text, "_", "")
	}
	var err error
	switch t := v.Type(); {
	case f.rate:
		n, err := human.Rate(text)
		v.SetInt(n)
		return err
	case t == durationType:
		d, err := human.Duration(text)
		v.SetInt(int64(d))
		return err
	case isText(t):
		return v.Addr().Interface().(encoding.TextUnmarshaler).UnmarshalText([]byte(text))
	case t.Kind() == reflect.String:
		v.SetString(text)
	case t.Kind() == reflect.Bool:
		b, ok := human.Bool(text)
		if !ok {
			b, err = strconv.ParseBool(text)
		}
		v.SetBool(b)
	case v.CanInt():
		var n int64
		n, err = strconv.ParseInt(human.Trim(text), 10, t.Bits())
		v.SetInt(n)
	case v.CanUint():
		var n uint64
		n, err = strconv.ParseUint(human.Trim(text), 10, t.Bits())
		v.SetUint(n)
	default:
		var n float64
		if n, err = human.Number(text); n == 0 {
			n = 0 // not -0
		}
		v.SetFloat(n)
	}
	if err != nil {
		return fmt.Errorf("expected %s, got %.60q", form(v.Type()), text)
	}
	return nil
}
