package manifest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// writtenSettings is what released images contain, so it must always stay readable.
const writtenSettings = `{"env":{"A":"1"},"limits":{"memory_bytes":67108864,"cpu_percent":150,"tasks":9,"log_bytes":65536},
"user":"robot","groups":["video"],"devices":[],"beside":true,"probes":[{"name":"a","exec":["./check"],"every_ns":1000000000,"timeout_ns":2,"fail_after":3,"start_after_ns":4},
{"name":"b","file":"fix","contains":"3d","max_age_ns":5},{"name":"c","http":"http://127.0.0.1/"}]}`

func TestSettingsRoundTripAndValidation(t *testing.T) {
	s, err := ParseSettings([]byte(writtenSettings))
	require.NoError(t, err)
	require.Equal(t, Limits{64 << 20, 150, 9, 64 << 10}, s.Limits)
	require.Equal(t, time.Second, s.Probes[0].Every)
	data, err := s.Encode()
	require.NoError(t, err)
	require.JSONEq(t, writtenSettings, string(data))
	for _, bad := range []string{``, `{"later":1}`, `{"user":"-x"}`, `{"env":{"STARLING_SLOT":"/"}}`, `{"devices":["/dev/../etc"]}`, `{"probes":[{"name":"a"}]}`, `{"limits":{"memory_bytes":512}}`} {
		_, err := ParseSettings([]byte(bad))
		require.ErrorIs(t, err, ErrInvalid, bad)
	}
}

func TestInvalidLimitsAreRefused(t *testing.T) {
	for _, bad := range []string{`"cpu_percent":-1`, `"tasks":-1`, `"memory_bytes":-1`, `"log_bytes":-1`, `"log_bytes":512`} {
		_, err := ParseSettings([]byte(`{"limits":{` + bad + `}}`))
		require.ErrorIs(t, err, ErrInvalid, bad)
	}
}

func TestInvalidProbesAreRefused(t *testing.T) {
	for _, bad := range []string{
		`"every_ns":-1`, `"timeout_ns":-1`, `"fail_after":-1`, `"start_after_ns":-1`, `"exec":["x"]`, `"name":"A B"`, `"name":"a"},{"name":"a","file":"g"`,
	} {
		_, err := ParseSettings([]byte(`{"probes":[{"name":"a","file":"f",` + bad + `}]}`))
		require.ErrorIs(t, err, ErrInvalid, bad)
	}
}

func TestRobotSettingsOnlyNarrowThoseOfARelease(t *testing.T) {
	release := Settings{
		Env: map[string]string{"PORT": "/dev/ttyUSB0", "RATE": "5"}, Limits: Limits{MemoryBytes: 100, CPUPercent: 50, Tasks: 7},
		User: "robot", Groups: []string{"video", "dialout"}, Devices: []string{"/dev/ttyUSB*", "/dev/video?"},
	}
	require.Equal(t, Settings{
		Env: map[string]string{"PORT": "/dev/ttyUSB3", "RATE": "5"}, Limits: Limits{100, 20, 7, 9},
		User: "robot", Groups: []string{"dialout"}, Devices: []string{"/dev/video?", "/dev/ttyUSB3"},
	}, release.Narrow(Settings{
		Env: map[string]string{"PORT": "/dev/ttyUSB3"}, Limits: Limits{MemoryBytes: 200, CPUPercent: 20, LogBytes: 9},
		User: "root", Groups: []string{"dialout", "disk"}, Devices: []string{"/dev/ttyUSB3", "/dev/sda", "/dev/video*"},
	}))
	require.Equal(t, release, release.Narrow(Settings{}))
	require.Equal(t, release, Settings{}.Narrow(release))
	require.Equal(t, []string{}, release.Narrow(Settings{Devices: []string{"/dev/sda"}}).Devices, "none, and not all")
}

func FuzzSettings(f *testing.F) {
	f.Add([]byte(writtenSettings))
	f.Fuzz(func(t *testing.T, data []byte) {
		s, err := ParseSettings(data)
		if err != nil {
			require.Zero(t, s)
			return
		}
		if again, err := s.Encode(); len(again) <= MaxSettingsBytes {
			require.NoError(t, err)
		}
	})
}
