package configfile

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
)

const plainCSV = "robot,ID,PLACE\nr01,007,Süd\nr02,1.10,\"a, \"\"b\"\"\"\n"

func spreadsheets(t testing.TB) map[string]string {
	tabs := "robot\tID\tPLACE\r\nr01\t007\tSüd\r\nr02\t1.10\t\"a, \"\"b\"\"\"\r\n"
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(tabs)
	require.NoError(t, err)
	semicolons := strings.ReplaceAll(tabs, "\t", ";")
	return map[string]string{
		"plain": plainCSV, "tabs": tabs, "UTF-16": utf16, "semicolons": semicolons,
		"BOM":          "\ufeff" + plainCSV,
		"CR":           strings.ReplaceAll(plainCSV, "\n", "\r"),
		"sep":          "sep=;\r\n" + semicolons,
		"Windows-1252": strings.ReplaceAll(plainCSV, "ü", "\xfc"),
		"padding":      "Fleet, May\n,,,\n" + strings.ReplaceAll(plainCSV, "\n", ",,\n\n,,,,\n"),
		"title":        "Robots;;\n" + semicolons,
		"typed":        "Name, ID , PLACE\n# first\nR01 , 007, Süd\nr02, 1.10, \"a, \"\"b\"\"\"",
		"formula":      strings.Replace(plainCSV, "007", `"=""007"""`, 1),
		"last column":  "ID,PLACE,Robot\n007,Süd,r01\n1.10,\"a, \"\"b\"\"\",r02\n",
	}
}

func TestImportReadsWhatSpreadsheetsSave(t *testing.T) {
	for name, text := range spreadsheets(t) {
		f, warnings, err := parse(t, "").Import("r.csv", []byte(text), "", robots)
		require.NoError(t, err, name)
		require.Equal(t, []string{"ID=007 for robot r01", "PLACE=Süd for robot r01", "ID=1.10 for robot r02", `PLACE=a, "b" for robot r02`}, describe(f), name)
		require.Equal(t, name == "Windows-1252", len(warnings) > 0, name)
	}
}

func TestEmptyCellRemovesOnlyTheRobotsOwnSetting(t *testing.T) {
	f := parse(t, "fleet: {A: 0}\nrobots:\n  r01: {A: 1, B: 1, C: 1}\n  r02: {A: 2}\nsecrets:\n  robots:\n    r01: {D: x}\n")
	f, warnings, err := f.Import("r.csv", []byte("robot;A;B;D\nr01;;\" 1\";\n007;1,5;;"), "", robots)
	require.NoError(t, err)
	require.Equal(t, []string{"A=0 for fleet", "B= 1 for robot r01", "C=1 for robot r01", "A=2 for robot r02", "A=1,5 for robot 007", "D= for robot r01"}, describe(f))
	require.Len(t, warnings, 1)
	require.Contains(t, warnings[0], "r.csv:3: A=1,5 has a comma")
}

func TestImportWarnsOnceAboutAllRowsOfAColumn(t *testing.T) {
	_, warnings, err := parse(t, "").Import("r.csv", []byte("robot;GAIN;IMEI\nr01;0,98;1\nr02;1,02;3.56938E+14\n007;1;2"), "", robots)
	require.NoError(t, err)
	require.Len(t, warnings, 2)
	require.Regexp(t, `^r.csv:2: GAIN=0,98 has a comma \(check the values for r01, r02\); .*decimal point`, warnings[0])
	require.Regexp(t, `^r.csv:3: IMEI=.* a spreadsheet has formatted \(check the values for r02\)`, warnings[1])
}

func TestImportListsAllProblems(t *testing.T) {
	text := "robot,A,max speed,A\nr01,\"1\n2\",,\nr1,2,,\n7,3,,\nr01,4,,\n,5,,\nr02," + strings.Repeat("x", 20000) + ",,\n007,1,5,1,5\n"
	_, _, err := parse(t, "").Import("r.csv", []byte(text), "", robots)
	require.EqualError(t, err, `r.csv:1: column 3: "max speed" is not a valid variable name: use up to 128 letters, digits and _, and do not start with a digit
r.csv:1: columns 2 and 4 are both named "A": remove one
r.csv:4: the swarm has no robot named "r1"; did you mean r01?
r.csv:5: the swarm has no robot named "7"; did you mean 007?
r.csv:6: r01 appears twice, first on line 2: remove one row
r.csv:7: the row names no robot
r.csv:9: column 5 has a value but no header: name the column, or put a value that contains the separator in quotes
r.csv:8: A: the value has 20000 bytes, the limit is 16384; ship large data as a release`)

	for text, want := range map[string]string{
		"":                               "r.csv:1: found no header row",
		"r01,hall2\nr02,hall3\n":         "found no header row",
		"r01,1\nrobot,A\nr02,2\n":        "r.csv:1: expected the header row before the row of r01",
		"robot,A\n":                      "no row for any robot",
		"robot,A\nr01,\"1\nr02,2\n":      "r.csv:2: a quote is misplaced or not closed",
		"PK\x03\x04\x14\x00\x00\x00\x08": "save the sheet as CSV",

		"robot,A,B,C\nr01,0.07":                                   `r.csv:2: the row has 2 of 4 cells, and ends before the column "B"`,
		"robot,A\nr01;1\n":                                        "has one kind of separator",
		"robot,r01,r02\nMAP,a,b\n":                                "r.csv:1: the robots are in columns",
		"Fleet\n;r01;r02\nMAP;a;b\n":                              "r.csv:2: the robots are in columns",
		"robot,variable,value\nr01,MAP,a\n":                       "the sheet has a row for each value",
		"Setting;Value\nMAP;a\n":                                  "use starling config set",
		"# site\nexport MAP=a\n":                                  "r.csv:2: this is a .env file",
		"fleet:\n  MAP: a\n":                                      "this is YAML",
		"robot,A\n<<<<<<< HEAD\nr01,1\n=======\nr01,2\n>>>>>>> x": "r.csv:2: unresolved git merge conflict",
	} {
		_, _, err := parse(t, "").Import("r.csv", []byte(text), "", robots)
		require.ErrorContains(t, err, want)
	}
}

func TestImportWarnsAboutSplitAndInvisibleText(t *testing.T) {
	f, warnings, err := parse(t, "").Import("r.csv", []byte("robot,A,B\nr01,1,5,\nr02,a\u00a0b,東\u3000京\n"), "", robots)
	require.NoError(t, err)
	require.Subset(t, describe(f), []string{"A=a\u00a0b for robot r02", "B=東\u3000京 for robot r02"})
	require.Len(t, warnings, 2)
	require.Contains(t, warnings[0], "more cells than the header row on line 2")
	require.Regexp(t, "^r.csv:3: A=.* has a no-break space", warnings[1])
}

// An import that succeeds leaves a valid file, and a second import changes nothing.
func FuzzImport(f *testing.F) {
	for _, text := range spreadsheets(f) {
		f.Add([]byte(text))
	}
	empty := parse(f, "")
	f.Fuzz(func(t *testing.T, data []byte) {
		first, _, err := empty.Import("r.csv", data, "nav", robots)
		if err != nil {
			require.NotContains(t, err.Error(), "by hand")
			return
		}
		_, problems := first.Document(robots)
		require.Empty(t, problems)
		second, _, err := first.Import("r.csv", data, "nav", robots)
		require.NoError(t, err)
		require.Equal(t, first.Data, second.Data)
	})
}
