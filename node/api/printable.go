package api

import (
	"bytes"
	"encoding/json"
	"strconv"
)

// printableJSON encodes v as JSON and removes control characters other than line feeds and tabs.
// Text from robots, applications and other users is therefore safe to print in a terminal.
func printableJSON(v any) ([]byte, error) {
	data, err := json.Marshal(v)
	if err != nil || !mayContainControl(data) {
		return data, err
	}
	out := make([]byte, 0, len(data))
	for i := 0; i < len(data); i++ {
		switch b := data[i]; {
		case b == '\\' && data[i+1] == 'u':
			if code, err := strconv.ParseUint(string(data[i+2:i+6]), 16, 16); err != nil || code >= ' ' {
				out = append(out, data[i:i+6]...)
			}
			i += 5
		case b == '\\' && (data[i+1] == 'b' || data[i+1] == 'f' || data[i+1] == 'r'):
			i++
		case b == '\\':
			out = append(out, b, data[i+1])
			i++
		case b == 0x7f: // DEL
		case b == 0xc2 && data[i+1] < 0xa0: // C1 control characters can also start an escape sequence
			i++
		default:
			out = append(out, b)
		}
	}
	return out, nil
}

// mayContainControl reports whether encoded JSON may contain a control character.
func mayContainControl(data []byte) bool {
	return bytes.Contains(data, []byte(`\u00`)) || bytes.ContainsAny(data, "\x7f") || bytes.Contains(data, []byte{0xc2}) ||
		bytes.Contains(data, []byte(`\b`)) || bytes.Contains(data, []byte(`\f`)) || bytes.Contains(data, []byte(`\r`))
}
