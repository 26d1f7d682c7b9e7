package demo

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSharingFailsOnlyIfTheOperatorCouldHaveSuppliedEveryRobot(t *testing.T) {
	for name, c := range map[string]struct {
		robots   int
		mk1, mk2 float64
		held     []bool
	}{
		"idle computer":             {12, 1.05, 1.1, []bool{true, true}},
		"busy computer":             {12, 2.2, 2.44, []bool{true, true}},
		"a copy for each robot":     {12, 6, 6.3, []bool{false, false}},
		"fewer robots of model mk2": {7, 3, 3, []bool{true, false}},
	} {
		t.Run(name, func(t *testing.T) {
			d := &demo{o: Options{Robots: c.robots}, summary: Summary{SeedSent: map[string]float64{"mk1": c.mk1, "mk2": c.mk2}}}
			var held []bool
			d.checkSharing(func(ok bool, _, _ string, _ ...any) { held = append(held, ok) })
			require.Equal(t, c.held, held)
		})
	}
}
