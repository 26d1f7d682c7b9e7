package syspkg

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheCommandUsesThePackagesOfTheRobotsDistribution(t *testing.T) {
	offers := map[string][]string{"libssl3": {"3.0.2-1"}, "zlib1g": {"1.3", "1.2"}}
	older := Package{Name: "zlib1g", Constraints: []Constraint{{"<<", "1.3"}}}
	for name, c := range map[string]struct {
		Package
		offers  map[string][]string
		command string
	}{
		"renamed":         {Package{Name: "libssl3t64", Libraries: []string{"libssl.so.3"}}, offers, "sudo apt install libssl3"},
		"not offered":     {Package{Name: "libproj25", Libraries: []string{"libproj.so.25"}}, offers, ""},
		"offered too old": {Package{Name: "libssl3", Constraints: []Constraint{{">=", "3.1"}}}, offers, ""},
		"downgrade":       {older, offers, "sudo apt install --allow-downgrades zlib1g=1.2"},
		"no placeholder":  {older, nil, ""},
	} {
		got := Compare(Record{Packages: []Package{c.Package}}, System{Dpkg: true, Versions: map[string]string{"zlib1g": "1.3"}, Offers: c.offers})
		require.True(t, got.Packages[0].Blocks(), name)
		require.Equal(t, c.command, got.Command(), name)
	}
}

func TestListsFromTerminalsAndWindows(t *testing.T) {
	wide := "\xff\xfe"
	for _, c := range "gpsd\t3.22\r\nvim\t9\r\n" {
		wide += string(c) + "\x00"
	}
	for _, text := range []string{wide, "gpsd\t3.22\rvim\t9\r", "ii  \x1b[01;31m\x1b[Kgpsd\x1b[m\x1b[K  3.22  arm64\nii  vim  9  arm64\n"} {
		versions, err := ParseList(text)
		require.NoError(t, err)
		require.Equal(t, map[string]string{"gpsd": "3.22", "vim": "9"}, versions)
	}
}

func TestDistributionOf(t *testing.T) {
	for version, want := range map[string]string{"12.4+deb12u5": "debian 12", "12ubuntu4.6": "ubuntu 22.04", "13ubuntu2": "ubuntu ", "": " "} {
		distribution, release := DistributionOf(map[string]string{"base-files": version})
		require.Equal(t, want, distribution+" "+release)
	}
}
