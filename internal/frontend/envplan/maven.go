package envplan

import (
	"context"
	"encoding/xml"
	"io"
	"slices"
	"strings"

	"golang.org/x/net/html/charset"

	"github.com/meshnode/meshnode/internal/frontend/project"
)

// anyOrigin makes Maven accept a cached artifact whichever repository it came from.
const anyOrigin = "-Daether.enhancedLocalRepository.trackingFilename=_none"

// mavenSettings is the part of a settings.xml that decides which cached artifacts Maven finds.
type mavenSettings struct {
	LocalRepository    string     `xml:"localRepository"`
	Mirrors            []struct{} `xml:"mirrors>mirror"`
	Repositories       []struct{} `xml:"profiles>profile>repositories>repository"`
	PluginRepositories []struct{} `xml:"profiles>profile>pluginRepositories>pluginRepository"`
}

// parseMavenSettings takes the result of readSettings, which is empty if the user has none.
func parseMavenSettings(text string) (s mavenSettings, err error) {
	if text == "" {
		return s, nil
	}
	d := xml.NewDecoder(strings.NewReader(text))
	d.Entity = xml.HTMLEntity // as in Maven
	d.CharsetReader = func(label string, r io.Reader) (io.Reader, error) {
		if strings.HasPrefix(strings.ToUpper(label), "UTF-16") {
			return r, nil // readSettings has converted it
		}
		return charset.NewReaderLabel(label, r)
	}
	err = d.Decode(&s)
	return s, err
}

// mavenDependencies follows the user's settings. Maven accepts a cached artifact only if it knows the mirror or the
// repository that it came from. Settings with a login stay here, so options replace them.
func (p *planner) mavenDependencies(context.Context) (d dependencies) {
	file := p.inHome(".m2/settings.xml")
	text := readSettings(file)
	settings, err := parseMavenSettings(text)
	if err != nil {
		p.problemf("Maven's dependencies cannot be located, because %s is malformed (%v); correct it", file, err)
		return d
	}

	repository := p.inHome(project.Maven.Caches[0])
	var options []string
	if moved := strings.TrimSpace(settings.LocalRepository); moved != "" {
		home := strings.NewReplacer("${user.home}", p.getenv("HOME"), "${env.HOME}", p.getenv("HOME"))
		repository = p.abs(home.Replace(moved))
		options = append(options, "-Dmaven.repo.local="+repository)
	}
	if len(slices.Concat(settings.Mirrors, settings.Repositories, settings.PluginRepositories)) > 0 {
		options = append(options, anyOrigin)
	}

	d.paths = []string{repository}
	switch {
	case len(options) == 0 || p.sendsPath(file):
	case hasLogin(text):
		d.variables = []string{"MAVEN_OPTS=" + strings.Join(options, " ")}
	default:
		d.paths = append(d.paths, file)
	}
	return d
}
