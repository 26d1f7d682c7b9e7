package scenario

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/require"
)

const plainTrace = "t,id,x,y\n0,a,1,2\n1.5,a,10.5,-4\n"

var traceForms = map[string]string{
	"byte-order mark":   "\ufeff" + strings.ReplaceAll(plainTrace, "\n", "\r\n"),
	"UTF-16":            "\xff\xfe" + strings.Join(strings.Split(plainTrace, ""), "\x00") + "\x00",
	"order and case":    "Y,Robot ID,X,Time\n2,a,1,0\n-4,a,10.5,1.5\n",
	"extra columns":     ",t,id,x,y,heading,x_speed,name\n0,0,a,1,2,270,3,b\n1,1.5,a,10.5,-4\n",
	"semicolons":        "sep=;\nt;id;x;y\n0;a;1;2\n1,500;a;10,500;-4\n",
	"no header":         "0;a;1,0;2,0\n1,5;a;10,5;-4\n",
	"aligned with tabs": "0,\ta,\t1,\t2\n1.5,\ta,\t10.5,\t-4\n",
	"tabs":              "t\tnote\tid\tx\ty\n0\t\ta\t1\t2\n1,5\t\ta\t10,500\t-4\n",
	"titles":            "2026 field test in hall 3\nby Ann, Bo, Cy\n,,,\n\n" + plainTrace + ",,,\n",
	"numpy":             "# id t x y\na 0 1 2\na 1.5 10.5 -4\n",
	"comment on header": "# t,id,y,x\n" + plainTrace,
	"concatenated":      "t,id,x,y\n0,a,1,2\nt,id,x,y\n1.5,a,10.5,-4\n",
	"units":             "t_ms,id,x [cm],y (km)\n0,a,100,0.002\n1500,a,1050,-0.004\n",
	"row of units":      "t,id,x,y\nms,,[cm],m\n0,a,100,2\n1500,a,1050,-4\n",
	"day numbers":       "t_days,id,x,y\n46196.5,a,1,2\n46196.500017361111,a,10.5,-4\n",
	"Unix seconds":      "1780489920,a,1,2\n1780489921.5,a,10.5,-4\n",
	"Unix nanoseconds":  "%time,id,x,y\n1780489920000000000,a,1,2\n1780489921500000000,a,10.5,-4\n",
	"dates":             "t,id,x,y\n2026-06-03T14:32:00+02:00,a,1,2\n2026-06-03 12:32:01.5,a,10.5,-4\n",
	"date column":       "Date,Time,id,x,y\n2026-06-03,23:59:59,a,1,2\n2026-06-04,00:00:00.5,a,10.5,-4\n",
	"banner":            "########\n#####,,,\n" + plainTrace,
	"Excel's separator": "sep=;\r\nt;id;x;y\r\n0;a;1;2\r\n1,5;a;10,5;-4\r\n",
	"Windows-1252":      "t (\xb5s),id,x,y\n0,a,1,2\n1500000,a,10.5,-4\n",
	"time of day":       "t,id,x,y\n14:32:00,a,1,2\n14:32:01.5,a,10.5,-4\n",
}

func TestTraceForms(t *testing.T) {
	want := Trace{"a": {{0, Point{1, 2, 0}}, {1500 * time.Millisecond, Point{10.5, -4, 0}}}}
	for name, text := range traceForms {
		got, err := ParseTrace(name, strings.NewReader(text))
		require.NoError(t, err)
		require.Equal(t, want, got, name)
	}
}

func TestTraceErrors(t *testing.T) {
	for text, want := range map[string]string{
		"1,a,2\n":                             "1: found 3 columns: expected t,id,x,y or t,id,x,y,z",
		"title\n\nt,id,x,y\n1,a,2,up\n":       `4: column 4: "up" is not a number`,
		"-1,a,2,2\n":                          "1: column 1: the time -1 s is before the start of the run",
		"1,a,2,2\n1,a,2,2\n":                  `2: the time of robot "a" does not increase`,
		"1,\"a,2,2\n1,a,2,2,\n":               "1: a quote is misplaced or not closed",
		"t,id,range,bearing\n0,a,1,2\n":       "1: expected a header",
		"t,id,x,y,X\n":                        "1: columns 3 and 5 both mean x",
		"t,id,x (px),y\n":                     `1: column 3: unknown unit "px"`,
		"t,id,x,y\n0,a,1,5,2\n":               "2: the row has 5 columns, but the header has 4",
		"t,id,x,y\n0,a,,2\n":                  "2: column 3 is empty",
		"t,id,x,y\n0,a,\"1,250\",2\n":         "2: the decimal mark is ambiguous",
		"0;a;1.250;2,5\n":                     `1: column 4: "2,5": the decimal mark is ambiguous`,
		"0,a,1,2\n1780489920,a,1,2\n":         "2: the times mix",
		"46196.5,a,1,2\n46196.6,a,1,2\n":      "1: the times look like a spreadsheet's day numbers",
		"0,a,1,2\n#REF!,a,1,2\n":              "2: column 1 contains the spreadsheet error #REF!",
		"0;a;1;2\n#WERT!;a;1;2\n":             "2: column 1 contains the spreadsheet error #WERT!",
		"0,a,1,2\n#N/A,a,1,2\n":               "2: column 1 contains the spreadsheet error #N/A",
		"0,a,1,2\n########,a,1,2\n":           "2: column 1 contains the spreadsheet error ########",
		"01:30.5,a,1,2\n":                     `1: column 1: the time "01:30.5" could mean hh:mm or mm:ss`,
		"01:30,a,1,2\n":                       `1: column 1: the time "01:30" could mean hh:mm or mm:ss`,
		"t,id,lat,lon\n0,a,48,11\n1,a,0,0\n":  "3: the position is more than 500 km",
		"t,id,lat,lon\n0,a,4807.03,1131.00\n": "2: latitude 4807.03",
		strings.Repeat(",", 1<<17):            "1: the line exceeds 64 KiB",
	} {
		_, err := ParseTrace("w.csv", strings.NewReader(text))
		require.ErrorContains(t, err, "scenario: w.csv:"+want)
		require.ErrorIs(t, err, ErrScenario)
	}

	f, err := os.CreateTemp(t.TempDir(), "")
	require.NoError(t, err)
	defer f.Close()
	require.NoError(t, f.Truncate(MaxTraceBytes+1))
	_, err = ParseTrace("w.csv", f)
	require.ErrorContains(t, err, "too large for a mobility trace")
}

func TestTraceFilesShareTheirOrigin(t *testing.T) {
	s := &Scenario{Fleet: []Group{{Mobility: Mobility{Trace: "a.csv"}}, {Mobility: Mobility{Trace: "b.csv"}}}}
	traces, err := s.Traces(fstest.MapFS{
		"a.csv": {Data: []byte("t,id,lat,lon,alt\n1780489930,a,60,179.95,500\n")},
		"b.csv": {Data: []byte("t,id,lon,lat,alt\n1780489920,b,-179.95,60.1,520\n")},
	})
	require.NoError(t, err)
	require.Equal(t, []Knot{{At: 10 * time.Second}}, traces["a.csv"]["a"])
	b := traces["b.csv"]["b"][0]
	require.Zero(t, b.At)
	require.InDelta(t, 0, b.To.Distance(Point{5560, 11119, 20}), 1)
}

func FuzzTrace(f *testing.F) {
	for _, text := range traceForms {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		trace, err := ParseTrace("w.csv", strings.NewReader(text))
		if err != nil {
			require.ErrorIs(t, err, ErrScenario)
		}
		for _, track := range trace {
			require.GreaterOrEqual(t, track[0].At, time.Duration(0))
		}
	})
}
