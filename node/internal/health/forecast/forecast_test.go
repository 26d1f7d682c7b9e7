package forecast

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestForecast(t *testing.T) {
	for _, c := range []struct {
		used, added int64
		period      time.Duration
		soon, due   bool
		text        string
	}{
		{10, 0, Window, false, false, "x is at 10 of 100; at the limit, y"},
		{10, 10, time.Minute, false, false, "x is at 10 of 100, and at the present rate reaches the limit in about 9 months; at the limit, y"},
		{40, 30, Window, true, true, "x is at 40 of 100, and at the present rate reaches the limit in about 6 months; at the limit, y"},
		{75, 1, Window, false, true, "x is at 75 of 100, and at the present rate reaches the limit in about 6 years; at the limit, y"},
		{99, 99, -time.Hour, true, true, "x is at 99 of 100, and at the present rate reaches the limit in about 1 day; at the limit, y"},
		{100, 0, Window, true, true, "x is at 100 of 100; at the limit, y"},
	} {
		u := Usage{What: "x", Used: c.used, Limit: 100, Added: c.added, Period: c.period, Effect: "y"}
		require.Equal(t, []any{c.soon, c.due, c.text}, []any{u.Soon(), u.Due(), u.String()})
	}
	require.False(t, Usage{Limit: 1 << 62, Added: 1, Period: Window}.Soon(), "the time must not overflow")
}
