package yamlfile

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Default bounds for fields without min and max tags. They are far above what a simulation can
// handle, and low enough that sums cannot overflow.
const (
	maxTime   = 365 * 24 * time.Hour
	maxNumber = 1 << 40
	maxLength = 1 << 20 // for coordinates, in metres
)

// Check validates the struct that v points to. For each value that violates its struct tags or
// fails its own Check method, it calls the function bad. The path passed to bad is in the form that
// Document.At accepts.
func Check(v any, bad func(path, message string)) {
	check(reflect.ValueOf(v).Elem(), "", "", bad)
}

func check(v reflect.Value, path string, tag reflect.StructTag, bad func(path, message string)) {
	t := v.Type()
	if t.Kind() == reflect.Pointer {
		if !v.IsNil() {
			check(v.Elem(), path, tag, bad)
		}
		return
	}
	if c, ok := addressable(v).Addr().Interface().(Checker); ok {
		if err := c.Check(); err != nil {
			bad(path, err.Error())
		}
	}
	switch {
	case t != durationType && isNumbers(t):
		for _, f := range addressable(v).Addr().Interface().(Numbers).Numbers() {
			if !(f >= -maxLength && f <= maxLength) {
				bad(path, fmt.Sprintf("%s is out of range: expected -%d to %d", formatNumber(f), maxLength, maxLength))
			}
		}
	case isMapping(t):
		for _, f := range fieldsOf(t) {
			check(v.FieldByIndex(f.index), join(path, f.key), f.tag, bad)
		}
	case t.Kind() == reflect.Slice:
		for i := range v.Len() {
			check(v.Index(i), path+indexOf(i), tag, bad)
		}
	case t.Kind() == reflect.String:
		if words := strings.Fields(tag.Get("oneof")); len(words) > 0 && !slices.Contains(words, v.String()) {
			bad(path, fmt.Sprintf("%q: expected %s", v.String(), orList(words)))
		}
	default:
		checkBounds(v, path, tag, bad)
	}
}

// checkBounds checks a number, duration, size or percentage against its bounds.
func checkBounds(v reflect.Value, path string, tag reflect.StructTag, bad func(path, message string)) {
	low, high := reflect.New(v.Type()).Elem(), reflect.New(v.Type()).Elem()
	switch {
	case v.Type() == durationType:
		high.SetInt(int64(maxTime))
	case v.CanInt() && v.Type().Bits() == 64:
		high.SetInt(maxNumber)
	case v.CanInt():
		high.SetInt(1<<31 - 1)
	case v.CanFloat():
		low.SetFloat(-maxLength)
		high.SetFloat(maxLength)
	default:
		return
	}
	parseBound(low, tag.Get("min"))
	parseBound(high, tag.Get("max"))
	if less(v, low) || less(high, v) {
		message := fmt.Sprintf("%s is out of range: expected %s to %s", show(v), show(low), show(high))
		if hint := tag.Get("below"); hint != "" && less(v, low) {
			message += "; " + hint
		}
		bad(path, message)
	}
}

// parseBound parses a bound in the notation of v's type and stores it in v.
func parseBound(v reflect.Value, text string) {
	if text == "" {
		return
	}
	d := decoder{doc: &Document{File: "bound"}}
	if d.decode(&node{kind: plain, text: text}, v, field{}); len(d.errs) > 0 {
		panic("yamlfile: bound " + text + " of " + v.Type().String() + ": " + d.errs[0].Error())
	}
}

// less compares two numbers of the same type. It returns true for NaN, so that NaN is out of
// bounds.
func less(a, b reflect.Value) bool {
	if a.CanInt() {
		return a.Int() < b.Int()
	}
	return !(a.Float() >= b.Float())
}

func indexOf(i int) string { return "[" + strconv.Itoa(i) + "]" }

func show(v reflect.Value) string { return Format{}.encode(v, field{}).text }

func join(path, key string) string {
	if path == "" {
		return key
	}
	return path + "." + key
}

// orList formats words as "a, b or c".
func orList(words []string) string {
	if len(words) < 2 {
		return strings.Join(words, "")
	}
	return strings.Join(words[:len(words)-1], ", ") + " or " + words[len(words)-1]
}
