package syspkg

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestConstraintsFollowDpkg(t *testing.T) {
	ascending := []string{"1.0~rc1", "1.0", "1.0-1", "1.0-1+b1", "1.0a", "1.0+dfsg", "1.0.0", "1.9", "1.10", "1:0.1"}
	_, noDpkg := exec.LookPath("dpkg")
	for i, lower := range ascending[:len(ascending)-1] {
		higher := ascending[i+1]
		for relation, want := range map[string][3]bool{"<<": {true, false, false}, "<=": {true, true, false}, "=": {false, true, false}, ">=": {false, true, true}, ">>": {false, false, true}} {
			got := [3]bool{Constraint{relation, higher}.Allows(lower), Constraint{relation, lower}.Allows(lower), Constraint{relation, lower}.Allows(higher)}
			require.Equal(t, want, got, "%s %s %s", lower, relation, higher)
		}
		if noDpkg == nil {
			require.NoError(t, exec.Command("dpkg", "--compare-versions", lower, "lt", higher).Run(), lower)
		}
	}
}

func TestParseDeclaration(t *testing.T) {
	for text, want := range map[string]string{"libproj25>=9.3": ">= 9.3", " libproj25 (>= 1:9.3-1) ": ">= 1:9.3-1", "libproj25 < 10": "<< 10", "libproj25:arm64==9": "= 9"} {
		p, err := ParseDeclaration(text)
		require.NoError(t, err, text)
		require.Equal(t, "libproj25 "+want, p.Name+" "+p.Constraints[0].String())
	}
	for _, text := range []string{"", "gpsd chrony", "gpsd >= 3, << 4", "gpsd != 3", "gpsd ~= 3", "gpsd = 3.*", "gpsd >= v3", "gpsd (>= 3", "libproj.so.25", "GPSD", "gpsd;reboot", "-y"} {
		_, err := ParseDeclaration(text)
		require.Error(t, err, text)
	}
}

func TestParseListReadsEachFormat(t *testing.T) {
	for _, text := range []string{
		"gpsd\t3.22-4\nremoved\t\nlibproj25:arm64\t9.3.0-1\n",
		"Desired=Unknown/Install\n||/ Name Version\n+++-====-====\nhi  gpsd 3.22-4 arm64 GPS daemon\nrc  removed 1.0 all Gone\nii  libproj25:arm64 9.3.0-1 arm64 Library\n",
		"Package: gpsd\nStatus: hold ok installed\nVersion: 3.22-4\nProvides: libproj25 (= 9.3.0-1)\nDescription: GPS\n Version: 1\n\nPackage: removed\nStatus: deinstall ok config-files\nVersion: 1.0\n",
	} {
		for _, saved := range []string{text, "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n")} {
			versions, err := ParseList(saved)
			require.NoError(t, err, saved)
			require.Equal(t, map[string]string{"gpsd": "3.22-4", "libproj25": "9.3.0-1"}, versions, saved)
		}
	}
	for _, text := range []string{"", "gpsd\n", "gpsd install\n", "busybox cortexa72 1.36\n"} {
		_, err := ParseList(text)
		require.Error(t, err, text)
	}
}

func TestCompare(t *testing.T) {
	linked := Package{Name: "libproj25", Version: "9.3.0-1", Libraries: []string{"libproj.so.25"}}
	with := func(change func(*Package)) Package { p := linked; change(&p); return p }
	library, version := map[string]string{"libproj.so.25": "/usr/lib"}, func(v string) map[string]string { return map[string]string{"libproj25": v} }
	for name, c := range map[string]struct {
		pkg     Package
		system  System
		state   State
		command string
	}{
		"as tested":        {linked, System{Dpkg: true, Versions: version("0:9.3.0-1"), Libraries: library}, Installed, ""},
		"another version":  {linked, System{Dpkg: true, Versions: version("9.1.1-1"), Libraries: library}, Different, ""},
		"missing":          {linked, System{Dpkg: true}, Missing, "sudo apt install libproj25"},
		"deleted file":     {linked, System{Dpkg: true, Versions: version("9.3.0-1")}, Missing, "sudo apt install --reinstall libproj25"},
		"from source":      {linked, System{Dpkg: true, Libraries: library}, Unpackaged, ""},
		"listed":           {with(func(p *Package) { p.Listed = true }), System{Dpkg: true, Libraries: library}, Missing, "sudo apt install libproj25"},
		"optional":         {with(func(p *Package) { p.Optional = true }), System{Dpkg: true}, Absent, ""},
		"too old":          {with(func(p *Package) { p.Constraints = []Constraint{{">=", "9.3"}} }), System{Dpkg: true, Versions: version("9.1"), Libraries: library}, Unsuitable, "sudo apt install libproj25"},
		"too new":          {with(func(p *Package) { p.Constraints = []Constraint{{"<<", "10"}} }), System{Dpkg: true, Versions: version("10.0"), Libraries: library}, Unsuitable, "sudo apt install --allow-downgrades libproj25=9.3.0-1"},
		"no dpkg":          {with(func(p *Package) { p.Constraints = []Constraint{{">=", "9.3"}} }), System{Libraries: library}, Found, ""},
		"no dpkg, missing": {linked, System{}, Missing, ""},
		"no dpkg, no file": {Package{Name: "gpsd", Listed: true}, System{}, Unchecked, ""},
	} {
		got := Compare(Record{Packages: []Package{c.pkg}}, c.system)
		require.Equal(t, c.state, got.Packages[0].State, name)
		require.Equal(t, c.command, got.Command(), name)
		require.Equal(t, !c.system.Dpkg, strings.Contains(strings.Join(got.Differences(), ""), NoDpkg), name)
	}
}

// Names and versions from other machines end up in commands that users copy.
func TestOtherMachinesCannotInjectText(t *testing.T) {
	for _, data := range []string{`{"name":"a;reboot"}`, `{"name":"aa","version":"1 ;"}`, `{"libraries":["../x"]}`, `{}`, `{"name":"aa","constraints":[{"version":"1"}]}`} {
		_, err := Decode([]byte(`{"format":1,"packages":[` + data + `]}`))
		require.Error(t, err, data)
	}
	require.Error(t, (&System{Versions: map[string]string{"aa": "1\x1b[2J"}}).Check())
	require.Error(t, (&System{Owners: map[string]string{"liba.so": "a b"}}).Check())
	require.Error(t, (&System{Libraries: map[string]string{"liba.so": "/*/*/*"}}).Check())
}

func TestFormat1StaysReadable(t *testing.T) {
	const data = `{"format":1,"distribution":"debian","packages":[{"name":"libproj25","version":"9.3.0-1","libraries":["libproj.so.25"],` +
		`"constraints":[{"relation":"=","version":"9.3.0-1"}],"listed":true,"optional":true}],"dirs":["/opt/lib"],"optional_names":["libp*"]}`
	r, err := Decode([]byte(data))
	require.NoError(t, err)
	again, err := r.Encode()
	require.NoError(t, err)
	require.JSONEq(t, data, string(again))
}
