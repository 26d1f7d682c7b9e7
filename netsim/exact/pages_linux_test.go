package exact

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyWhatCannotChangeIsMoved(t *testing.T) {
	const code = "00400000-00500000 r-xp 00000000 fe:00 7 my program\n"
	for name, c := range map[string]struct {
		maps     string
		from, to uintptr
	}{
		"code and constants": {code + "00500000-00600000 r--p 0\n00600000-00700000 rw-p 0\n", 0x400000, 0x600000},
		"a gap":              {code + "00510000-00600000 r--p 0\n", 0x400000, 0x500000},
		"variables next":     {code + "00500000-00600000 rw-p 0\n", 0x400000, 0x500000},
		"cut short":          {code + "00500000-006", 0x400000, 0x500000},
		"the heap first":     {"00100000-00400000 rw-p 0\n" + code, 0, 0},
		"nothing":            {},
	} {
		from, to := readOnlyImage([]byte(c.maps))
		require.Equal(t, []uintptr{c.from, c.to}, []uintptr{from, to}, name)
	}
}
