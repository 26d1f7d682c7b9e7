package packagescan

import (
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/syspkg"
)

// maxFileBytes limits how much of a package.xml or a setup script is read.
const maxFileBytes = 1 << 20

// A workspace holds the ROS packages of an image.
type workspace struct {
	isROS        bool
	distribution string       // such as "jazzy"; empty if unknown
	dependencies []dependency // needed at run time, and not in the image
	unread       []bundle.Warning
}

// A dependency is an element of package.xml (REP 149). Key is a ROS package or a rosdep key.
type dependency struct {
	Key       string     `xml:",chardata"`
	Condition string     `xml:"condition,attr"`
	Lt        string     `xml:"version_lt,attr"`
	Lte       string     `xml:"version_lte,attr"`
	Eq        string     `xml:"version_eq,attr"`
	Gte       string     `xml:"version_gte,attr"`
	Gt        string     `xml:"version_gt,attr"`
	Unknown   []xml.Attr `xml:",any,attr"`
}

var (
	underlay         = regexp.MustCompile(`/opt/ros/([a-z]+)`)
	distributionName = regexp.MustCompile(`^[a-z]+$`)
)

func readWorkspace(found *bundle.Found) (w workspace) {
	own := map[string]bool{}
	for _, e := range found.Entries {
		if e.Kind != manifest.File || path.Base(e.Path) != "package.xml" {
			continue
		}
		var p struct {
			XMLName xml.Name     `xml:"package"`
			Name    string       `xml:"name"`
			Depend  []dependency `xml:"depend"`
			Exec    []dependency `xml:"exec_depend"`
			Run     []dependency `xml:"run_depend"`
		}
		text, err := readText(found, e.Path)
		in := xml.NewDecoder(strings.NewReader(text))
		in.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil } // keys and versions are ASCII
		if err = cmp.Or(err, in.Decode(&p)); err == nil {
			own[strings.TrimSpace(p.Name)], w.isROS = true, true
			w.dependencies = slices.Concat(w.dependencies, p.Depend, p.Exec, p.Run)
		} else if path.Base(path.Dir(path.Dir(e.Path))) == "share" { // elsewhere, other tools use this file name too
			w.unread = append(w.unread, bundle.Warning{Name: found.Name(e.Path), What: "cannot be read, so its dependencies are not recorded: " + err.Error(), Advice: "correct the file"})
		}
	}
	for i := range w.dependencies {
		w.dependencies[i].Key = strings.TrimSpace(w.dependencies[i].Key)
	}
	w.dependencies = slices.DeleteFunc(w.dependencies, func(d dependency) bool { return own[d.Key] })
	w.distribution = distributionName.FindString(os.Getenv("ROS_DISTRO"))
	for _, script := range []string{"_setup_util.py", "setup.sh"} { // of catkin and colcon
		if text, err := readText(found, script); err == nil && underlay.MatchString(text) {
			w.distribution = underlay.FindStringSubmatch(text)[1]
		}
	}
	return w
}

func readText(found *bundle.Found, name string) (string, error) {
	in, err := found.Open(name)
	if err != nil {
		return "", err
	}
	data, err := io.ReadAll(io.LimitReader(in, maxFileBytes))
	return strings.ToValidUTF8(string(data), "?"), errors.Join(err, in.Close())
}

// libraryDirs returns the patterns of the directories that ROS's setup script adds to LD_LIBRARY_PATH.
func (w *workspace) libraryDirs() []string {
	if !w.isROS {
		return nil
	}
	prefix := "/opt/ros/" + cmp.Or(w.distribution, "*")
	return []string{prefix + "/lib", prefix + "/lib/*-linux-*", prefix + "/opt/*/lib"}
}

// packageOf returns the installed Debian package of a ROS package, or "".
func (w *workspace) packageOf(key string, installed map[string]string) string {
	if !w.isROS {
		return ""
	}
	return firstMatch(regexp.MustCompile("^ros-"+cmp.Or(w.distribution, "[a-z]+")+"-"+regexp.QuoteMeta(debianName(key))+"$"), installed)
}

func debianName(key string) string { return strings.ToLower(strings.ReplaceAll(key, "_", "-")) }

// resolve adds the dependencies that the reference machine has as packages.
func (w *workspace) resolve(all packageSet, installed map[string]string, out *Result) {
	var unknown []string
	for _, d := range w.dependencies {
		name := w.packageOf(d.Key, installed)
		for _, other := range []string{debianName(d.Key), "python3-" + debianName(d.Key), "lib" + debianName(d.Key) + "-dev"} {
			if _, ok := installed[other]; ok {
				name = cmp.Or(name, other)
			}
		}
		constraints, err := d.constraints(installed[name])
		if name == "" && len(constraints) > 0 {
			err = errors.New("no installed package has this name")
		}
		if err != nil {
			out.Warnings = append(out.Warnings, bundle.Warning{Name: "package.xml", What: "limits the version of " + human.OneLine(d.Key, 64) + ", which robots cannot check: " + err.Error(),
				Advice: "list the Debian package under \"packages\" in the release's settings"})
			constraints = nil
		}
		if name != "" { // robots need no headers, and the libraries are recorded from the ELF files
			all.add(syspkg.Package{Name: name, Constraints: constraints, Optional: d.Condition != "" || strings.HasSuffix(name, "-dev")})
		} else if d.Condition == "" {
			unknown = append(unknown, human.OneLine(d.Key, 64))
		}
	}
	if slices.Sort(unknown); len(unknown) > 0 {
		out.Notes = append(out.Notes, bundle.Warning{Name: "package.xml", What: "has dependencies that match no installed package by name, and are not recorded: " + human.JoinFirst(slices.Compact(unknown), 12, " "),
			Advice: "list their Debian packages under \"packages\" in the release's settings; \"rosdep resolve KEY\" shows them"})
	}
}

// constraints converts the bounds of d, which have no epoch or Debian revision, for a package that is
// installed in the given version. A condition is not evaluated, so a dependency with one has none.
func (d *dependency) constraints(installed string) (out []syspkg.Constraint, err error) {
	epoch := installed[:strings.IndexByte(installed, ':')+1]
	add := func(relation, version string, after bool) {
		if version = strings.TrimSpace(version); version == "" || d.Condition != "" {
			return
		}
		err = errors.Join(err, syspkg.CheckVersion(version))
		if after { // 1.2.0.0 is above every revision of 1.2 and 1.2.0, and below 1.2.1
			version += strings.Repeat(".0", max(1, 3-strings.Count(version, ".")))
		}
		out = append(out, syspkg.Constraint{Relation: relation, Version: epoch + version})
	}
	for _, a := range d.Unknown {
		if strings.HasPrefix(a.Name.Local, "version") {
			err = fmt.Errorf("%s is not one of version_lt, version_lte, version_eq, version_gte and version_gt", a.Name.Local)
		}
	}
	add(">=", cmp.Or(d.Eq, d.Gte), false)
	add(">=", d.Gt, true)
	add("<<", cmp.Or(d.Eq, d.Lte), true)
	add("<<", d.Lt, false)
	return out, err
}
