package config

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/yamlfile"
)

var fragments = []string{
	"a", "010", "1.10", "0x68", "no", "null", "~", " ", "\n", "\t", "\r", ": ", " #", "-", "---", "<<", ",",
	"'", `"`, `\`, "[", "}", "*", "&", "!", "%", "|", "?", "“", "”", "\u00a0", "\u3000", "\ufffd", "\x00", "\xff",
}

// randomize fills v with values that its type can express.
func randomize(r *rand.Rand, v reflect.Value) reflect.Value {
	if !v.CanSet() || r.IntN(6) == 0 {
		return v
	}
	fresh := func(t reflect.Type) reflect.Value { return randomize(r, reflect.New(t).Elem()) }
	switch p := v.Addr().Interface().(type) {
	case *Mark:
		*p = []Mark{off, {Permille: 1 + r.IntN(1000)}, {Bytes: 1 + r.Int64N(1<<50)}}[r.IntN(3)]
	case *Bound:
		*p = Bound{r.NormFloat64() * 1000, true}
	case *AlertLevel:
		*p = AlertLevel(r.Float64() * 100)
	case *Cores:
		*p = Cores(r.IntN(10_000))
	case *bool:
		*p = r.IntN(2) == 0
	case *string:
		for range r.IntN(4) {
			*p += fragments[r.IntN(len(fragments))]
		}
	default:
		switch t := v.Type(); t.Kind() {
		case reflect.Struct:
			for _, field := range v.Fields() {
				randomize(r, field)
			}
		case reflect.Slice:
			v.Set(reflect.MakeSlice(t, 0, 0))
			for range r.IntN(3) {
				v.Set(reflect.Append(v, fresh(t.Elem())))
			}
		case reflect.Map:
			v.Set(reflect.MakeMap(t))
			for range r.IntN(3) {
				v.SetMapIndex(fresh(t.Key()), fresh(t.Elem()))
			}
		case reflect.String:
			v.SetString(fresh(reflect.TypeFor[string]()).String())
		default:
			v.SetInt(r.Int64N(10_000) << r.IntN(40))
		}
	}
	return v
}

func TestAnyConfigurationAndReleaseSettingsReadBack(t *testing.T) {
	for seed := range uint64(500) {
		for _, kind := range []reflect.Type{reflect.TypeFor[Config](), reflect.TypeFor[releaseFile]()} {
			want := randomize(rand.New(rand.NewPCG(seed, 0)), reflect.New(kind).Elem()).Addr().Interface()
			src, got := source{data: format.Encode(want)}, reflect.New(kind).Interface()
			_, err := src.decode(yamlfile.Strict, got)
			require.NoError(t, err, "seed %d", seed)
			require.Equal(t, want, got, "seed %d:\n%s", seed, src.data)
		}
	}
}

func TestPrintedConfigurationLoadsTheSame(t *testing.T) {
	for _, file := range []string{
		"testdata/released/robot.yaml",
		configFile(t, "dir: x\nreserve: 7B\nstore: {high: off}\ncomponents: {app: {devices: []}}"),
	} {
		want, err := Load(file, nil)
		require.NoError(t, err)
		text, err := want.Print()
		require.NoError(t, err)
		got, err := Load(configFile(t, string(text)), nil)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

func TestPrintHidesSecrets(t *testing.T) {
	c, err := Load(configFile(t, `dir: x
alerts:
  webhook: https://me:hunter2@chat.example/hooks/hunter2
  webhook_headers: {X-Id: hunter2}
  command: [curl, https://chat.example/hunter2]
components:
  app:
    run: [nav, --token, hunter2, --api-key=hunter2, --gain, 1.10]
    env: {DB_PASSWORD: hunter2, BROKER: "mqtt://me:hunter2@base", KEYFRAMES: 010, DB: "pg://me:a/hunter2@base/x", KEY2: hunter2}
    service: {Environment: TOKEN=hunter2}
    probes:
      - {name: a, http: "http://localhost/ok?token=hunter2"}
      - {name: b, exec: [curl, -H, "Authorization: Bearer hunter2"]}
`), nil)
	require.NoError(t, err)
	before := format.Encode(c)
	text, err := c.Print()
	require.NoError(t, err)
	require.NotContains(t, string(text), "hunter2")
	require.Contains(t, string(text), `--gain, "1.10"`)
	require.Contains(t, string(text), `KEYFRAMES: "010"`)
	require.Equal(t, before, format.Encode(c))
}

func TestPrintRelease(t *testing.T) {
	const text = `env: {GAIN: "1.10"}
limits: {memory: 1536MiB, cpu: 150%, tasks: 10, log: 1MiB}
user: nav
groups: [video]
devices: []
probes:
  - {name: imu, exec: [i2cget, -y, "0x68"], every: 1m}
beside: true
measure:
  every: 5s
  sources: [{name: heat, file: heat, every: 10s, timeout: 1s, max_age: 1m}]
  thresholds: [{name: hot, metric: heat, above: 0, for: 1m, then: fail}]
`
	s, err := ParseRelease("a.yaml", []byte(text))
	require.NoError(t, err)
	got, err := PrintRelease(s)
	require.NoError(t, err)
	require.Equal(t, text, string(got))
}
