package envplan

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/base/shellword"
)

func TestMavenSettingsAsPeopleSaveThem(t *testing.T) {
	const (
		moved    = "<settings>\r\n<localRepository>\r\n  ${user.home}/jars\r\n</localRepository>\r\n</settings>\r\n"
		mirror   = `<mirrors><mirror combine.self="override"><id>company</id></mirror></mirrors>`
		plugins  = "<profiles><profile><pluginRepositories><pluginRepository/></pluginRepositories></profile></profiles>"
		sendsAll = "add --file ~/.m2/repository --file ~/.m2/settings.xml"
	)
	declaring := func(encoding string) string { return `<?xml version="1.0" encoding="` + encoding + `"?>` }
	keepsLogin := "add --file ~/.m2/repository --env MAVEN_OPTS=" + shellword.Quote(anyOrigin)

	for _, c := range []struct{ settings, want string }{
		{"", "add --file ~/.m2/repository"},
		{"\ufeff" + declaring("UTF-8") + moved, "add --file ~/jars --file ~/.m2/settings.xml"},
		{inUTF16(declaring("UTF-16") + moved), "add --file ~/jars --file ~/.m2/settings.xml"},
		{declaring("ISO-8859-1") + strings.Replace(moved, "jars", "caf\xe9", 1), "add --file ~/'café' --file ~/.m2/settings.xml"},
		{strings.Replace(moved, "jars", "<![CDATA[a&b]]>", 1), "add --file ~/'a&b' --file ~/.m2/settings.xml"},
		{`<settings xmlns="http://maven.apache.org/SETTINGS/1.2.0"><!-- caf` + "\xe9 -->" + mirror + "</settings>", sendsAll},
		{"<settings>" + plugins + "</settings>", sendsAll},
		{"<settings>" + mirror + "<!-- <password>x</password> --></settings>", keepsLogin},
		{inUTF16("<settings>" + mirror + "<password>x</password></settings>"), keepsLogin},
		{"<settings>\n<mirrors>\n</settings>", "line 3: element <mirrors> closed by </settings>); correct it"},
	} {
		home, dir := t.TempDir(), t.TempDir()
		save(t, filepath.Join(dir, "pom.xml"), inUTF16("<project/>"))
		save(t, filepath.Join(home, ".m2", "settings.xml"), c.settings)

		p := Make(t.Context(), Request{
			Words: []string{"mvn test"}, IsCommand: true, Project: true, SamePaths: true, Dir: dir,
			Environ: []string{"HOME=" + home}, Network: func() Network { return NoNetwork },
		})
		if len(p.Problems) != 1 || !strings.HasSuffix(p.Problems[0], c.want) {
			t.Errorf("%q: got %q, want %q", c.settings, p.Problems, c.want)
		}
	}
}
