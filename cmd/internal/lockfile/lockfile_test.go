package lockfile

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

type pins = map[string][]string

const (
	commit = "0123456789abcdef0123456789abcdef01234567"
	atGit  = "0.3.0 git 0123456789ab"
)

// written writes files, given as pairs of name and content, and reads the first.
func written(t testing.TB, files ...string) File {
	dir := t.TempDir()
	for i := 0; i < len(files); i += 2 {
		require.NoError(t, os.WriteFile(filepath.Join(dir, files[i]), []byte(files[i+1]), 0o644))
	}
	return Read(filepath.Join(dir, files[0]), files[0])
}

func TestSamples(t *testing.T) {
	for name, want := range map[string]pins{
		"Cargo.lock":        {"bitflags": {"1.3.2", "2.6.0"}, "lidar": {atGit}},
		"uv.lock":           {"numpy": {"2.1.0"}, "lidar": {atGit}},
		"poetry.lock":       {"numpy": {"2.1.0"}, "lidar": {atGit}},
		"Pipfile.lock":      {"numpy": {"2.1.0"}, "lidar": {"git 0123456789ab"}, "ruamel-yaml": {"0.18.6"}},
		"package-lock.json": {"@ros/bridge": {"1.4.1"}, "ws": {"6.2.3", "7.5.10", "8.18.0"}},
		"requirements.txt":  {"numpy": {"2.1.0"}, "ruamel-yaml": {"0.18.6"}, "lidar": {"git 0123456789ab"}, "scipy": {">=1.10,<2"}},
	} {
		data, err := os.ReadFile(filepath.Join("testdata", name))
		require.NoError(t, err)
		windows := strings.ReplaceAll(string(data), "\n", "\r\n")
		for form, text := range map[string]string{
			"as it is": string(data), "by Notepad": "\ufeff" + windows, "by PowerShell": "\xff\xfe" + strings.Join(strings.Split(windows, ""), "\x00") + "\x00",
		} {
			f := written(t, name, text)
			require.Empty(t, f.Error, "%s %s", name, form)
			require.Equal(t, want, f.Packages, "%s %s", name, form)
			record, err := Encode([]File{f})
			require.NoError(t, err)
			require.NotContains(t, string(record), "secret")
			back, err := Decode(record)
			require.NoError(t, err)
			require.Equal(t, []File{f}, back.Files)
		}
	}
}

func TestForms(t *testing.T) {
	for name, c := range map[string]struct {
		files    []string
		want     pins
		unpinned []string
		fault    string
	}{
		"go with replacements": {
			files: []string{"go.mod", "module nav\ngo 1.26\nrequire (\n a.org/a v1.0.0\n a.org/b v1.0.0 // indirect\n a.org/c v1.0.0\n a.org/d v1.0.0\n)\n" +
				"replace a.org/b => ../b\nreplace a.org/c v1.0.0 => a.org/fork v1.1.0\nreplace a.org/c => a.org/c v1.2.0\nreplace a.org/d v0.9.0 => ../d\n"},
			want: pins{"a.org/a": {"v1.0.0"}, "a.org/b": {"a local directory"}, "a.org/c": {"a.org/fork v1.1.0"}, "a.org/d": {"v1.0.0"}},
		},
		"npm 6": {
			files: []string{"package-lock.json", `{"lockfileVersion":1,"dependencies":{"a":{"version":"1.0.0","dependencies":{"b":{"version":"npm:@x/c@2.0.0"}}},` +
				`"own":{"version":"file:../own"},"g":{"version":"git+ssh://git@example.org/g.git#` + commit + `"}}}`},
			want: pins{"a": {"1.0.0"}, "@x/c": {"2.0.0"}, "g": {"git 0123456789ab"}},
		},
		"includes, in a circle too, and constraints": {
			files: []string{"requirements.txt", "-r base.txt\n-c pins.txt\nscipy\nrich\n", "base.txt", "numpy==2.1.0\n--requirement=requirements.txt", "pins.txt", "scipy==1.14.1\nunused==1"},
			want:  pins{"numpy": {"2.1.0"}, "scipy": {"1.14.1"}, "rich": {"any"}}, unpinned: []string{"rich"},
		},
		"what only looks pinned": {
			files: []string{"requirements.txt", "a==1.*\nb~=1.2\n-e git+https://u:secret@example.org/c.git@main#egg=c\nd @ https://example.org/d.zip?token=secret\n./wheels/e_f-1.2-py3-none-any.whl\n"},
			want:  pins{"a": {"==1.*"}, "b": {"~=1.2"}, "c": {"main"}, "d": {"d.zip"}, "e-f": {"1.2"}}, unpinned: []string{"a", "b", "c", "d"},
		},
		"pip freeze under conda": {
			files: []string{"requirements.txt", "numpy @ file:///builds/numpy_17/work\nPyYAML @ file:///C:/b/pyyaml_16/work\n" +
				"six @ file:///builds/six-1.16.0-py3-none-any.whl\nlib @ file:///lib.tar.gz#sha256=0123456789abcdef\n" +
				"-e file:///src/own#egg=own\nown2 @ file:///${PROJECT_ROOT}/own2\nown3 @ ../own3\n"},
			want:     pins{"numpy": {"local build"}, "pyyaml": {"local build"}, "six": {"1.16.0"}, "lib": {"sha256 0123456789ab"}},
			unpinned: []string{"numpy", "pyyaml"},
		},
		"Pipenv's sources and categories": {
			files: []string{"Pipfile.lock", `{"default":{"a":{"git":"git@example.org:a.git","ref":"` + commit + `","version":"==0.3.0"},` +
				`"b":{"git":"https://example.org/b","ref":"1.x"},"c":{"path":"./my wheels/c-1.2-py3-none-any.whl"},"own":{"file":"../own"},"own2":{"path":"/src/own2","editable":true},` +
				`"d":{"file":"https://example.org/d.zip?token=secret","hashes":["sha256:0123456789abcdef"]},"e":{"version":"*"},"f":{"version":"==1"}},` +
				`"develop":{"F":{"version":"==2"}},"docs":{"g":{"version":"===3"},"h":{"hg":"https://example.org/h"}}}`},
			want:     pins{"a": {atGit}, "b": {"1.x"}, "c": {"1.2"}, "d": {"sha256 0123456789ab"}, "e": {"any"}, "f": {"1", "2"}, "g": {"3"}, "h": {"any"}},
			unpinned: []string{"b", "e", "h"},
		},
		"Pipfile's form":      {files: []string{"Pipfile.lock", `{"default":{"a":"==1"}}`}, fault: `a in section "default": expected an entry`},
		"only _meta":          {files: []string{"Pipfile.lock", `{"_meta":{}}`}, fault: `no "default" section`},
		"conda's form":        {files: []string{"requirements.txt", "a==1\n\nnumpy=2.1.0=py312\n"}, fault: "line 3: expected a requirement"},
		"pip list":            {files: []string{"requirements.txt", "numpy 2.1.0\n"}, fault: "line 1: expected a requirement"},
		"include is missing":  {files: []string{"requirements.txt", "-r base.txt"}, fault: "line 1: base.txt: no such file"},
		"conflict of a merge": {files: []string{"Cargo.lock", "version = 4\n<<<<<<< HEAD\n"}, fault: "line 2: "},
		"cut off":             {files: []string{"uv.lock", "[[package]]\nname = \"a\"\n"}, fault: "a has no version"},
		"empty":               {files: []string{"poetry.lock", ""}, fault: "no [[package]]"},
		"package.json":        {files: []string{"package-lock.json", "{\n\"dependencies\": {\"ws\": \"^8\"}}"}, fault: "line 2: unexpected JSON string"},
		"no go.mod":           {files: []string{"go.mod", "module a\nrequire a.org/a\n"}, fault: "line 2: "},
		"yarn":                {files: []string{"yarn.lock", ""}, fault: "unsupported lockfile"},
	} {
		t.Run(name, func(t *testing.T) {
			f := written(t, c.files...)
			if c.fault != "" {
				require.Contains(t, f.Error, c.fault)
				require.Empty(t, f.Packages)
				return
			}
			require.Equal(t, File{f.Path, f.Kind, f.SHA256, c.want, c.unpinned, ""}, f)
		})
	}
}

func TestCompare(t *testing.T) {
	before := []File{{Path: "requirements.txt", Kind: "pip", Packages: pins{"stays": {"1"}, "goes": {"1"}, "rises": {"1"}}}, {Kind: "go", Packages: pins{"a": {"v1"}}}}
	now := []File{{Path: "uv.lock", Kind: "pip", Packages: pins{"stays": {"1"}, "comes": {"1"}, "rises": {"1", "2"}}}, {Kind: "go", Error: "line 1"}}
	require.Equal(t, []Change{
		{"pip", "comes", []string{}, []string{"1"}}, {"pip", "goes", []string{"1"}, []string{}}, {"pip", "rises", []string{"1"}, []string{"1", "2"}},
	}, Compare(before, now))
}

func TestDecodeEscapesTextAndChecksTheFormat(t *testing.T) {
	r, err := Decode([]byte(`{"format":1,"files":[{"path":"a\u001b[2J","packages":{"b\n":["\u009b1"]}}]}`))
	require.NoError(t, err)
	require.Equal(t, []File{{Path: `a\x1b[2J`, Packages: pins{`b\n`: {`\u009b1`}}}}, r.Files)
	_, err = Decode([]byte(`{"format":2,"files":7}`))
	require.ErrorContains(t, err, "update Starling")
	_, err = Decode([]byte(`{}`))
	require.Error(t, err)
}

// For any input, Read returns packages or an error, and the record survives a round trip.
func FuzzRead(f *testing.F) {
	for i, name := range Names() {
		data, _ := os.ReadFile(filepath.Join("testdata", name)) // the seed is empty if there is no sample
		f.Add(uint8(i), string(data))
	}
	f.Fuzz(func(t *testing.T, kind uint8, text string) {
		if regexp.MustCompile(`-[rc].*[/.]`).MatchString(text) {
			t.Skip("it may include a file of this machine")
		}
		file := written(t, Names()[int(kind)%len(readers)], text)
		require.True(t, file.Error == "" || len(file.Packages) == 0)
		data, err := Encode([]File{file})
		require.NoError(t, err)
		back, err := Decode(data)
		require.NoError(t, err)
		require.Equal(t, []File{file}, back.Files)
	})
}
