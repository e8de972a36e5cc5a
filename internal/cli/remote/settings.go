package remote

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/location"
)

const (
	defaultEndpoint = "https://s3.amazonaws.com"
	defaultRegion   = "us-east-1"
	defaultProfile  = "default"
	// metadataTimeout bounds a request to the metadata service, which most machines lack.
	metadataTimeout = 5 * time.Second
)

// settings say how to reach S3. They come from the variables and files of the AWS command line.
//
// Package config of the AWS SDK does not read addressing_style or the endpoint_url below s3. It also finds no profile
// that has a quoted name with a space, or that follows a byte order mark.
type settings struct {
	endpoint    *url.URL
	region      string
	addressing  minio.BucketLookupType
	credentials *credentials.Credentials // nil for anonymous requests
	tls         *tls.Config              // nil for the system's authorities
}

// section holds the keys of a profile. A nested key is written as "s3.endpoint_url".
type section map[string]string

// spellingKey holds a profile's name with its quotes, under which the S3 library looks for it. No key has a newline.
const spellingKey = "\nspelling"

func loadSettings(instanceRole bool) (s settings, err error) {
	name := cmp.Or(os.Getenv("AWS_PROFILE"), os.Getenv("AWS_DEFAULT_PROFILE"), defaultProfile)
	profile, services, err := loadProfile(name)
	if err != nil {
		return s, err
	}
	s.region = cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"), profile["region"], defaultRegion)
	if s.endpoint, err = parseEndpoint(endpointOf(profile, services)); err != nil {
		return s, err
	}
	if s.addressing, err = parseAddressing(profile["s3.addressing_style"], s.endpoint); err != nil {
		return s, err
	}
	if s.tls, err = trusting(cmp.Or(os.Getenv("AWS_CA_BUNDLE"), profile["ca_bundle"])); err != nil {
		return s, err
	}
	if instanceRole {
		direct := &http.Client{Timeout: metadataTimeout, Transport: &http.Transport{DisableKeepAlives: true}}
		endpoint := strings.TrimSuffix(os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/")
		s.credentials = credentials.New(&credentials.IAM{Client: direct, Endpoint: endpoint})
		return s, nil
	}
	s.credentials, err = credentialsOf(name, profile)
	return s, err
}

// loadProfile returns a profile and the section of services that it names.
func loadProfile(name string) (profile, services section, err error) {
	config, err := readSections("AWS_CONFIG_FILE", "config")
	if err != nil {
		return nil, nil, err
	}
	secrets, err := readSections("AWS_SHARED_CREDENTIALS_FILE", "credentials")
	if err != nil {
		return nil, nil, err
	}
	layers := []section{config["profile "+name], secrets[name]}
	if name == defaultProfile {
		layers = []section{config[name], config["profile "+name], secrets[name]}
	} else if layers[0] == nil && layers[1] == nil {
		return nil, nil, cause.WithHint(fmt.Errorf("the AWS profile %q does not exist", name),
			"check AWS_PROFILE; ~/.aws/config names a profile as [profile NAME], and ~/.aws/credentials as [NAME]")
	}
	profile = section{}
	for _, layer := range layers {
		maps.Copy(profile, layer)
	}
	if named := profile["services"]; named != "" {
		if services = config["services "+named]; services == nil {
			return nil, nil, fmt.Errorf("the AWS profile %q names the section [services %s], which does not exist", name, named)
		}
	}
	return profile, services, nil
}

// readSections reads the file that a variable names, or else the one in ~/.aws. It need not exist.
func readSections(variable, base string) (map[string]section, error) {
	path := cmp.Or(os.Getenv(variable), filepath.Join("~", ".aws", base))
	if rest, inHome := strings.CutPrefix(path, "~/"); inHome {
		home, err := os.UserHomeDir()
		if err != nil {
			return nil, nil // a user without a home has no such file
		}
		path = filepath.Join(home, rest)
	}
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	options := ini.LoadOptions{
		InsensitiveKeys: true, AllowNestedValues: true, SpaceBeforeInlineComment: true, IgnoreContinuation: true, PreserveSurroundedQuote: true,
	}
	lines := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text))
	file, err := ini.LoadSources(options, []byte(lines))
	if err != nil || len(file.Section("").Keys()) > 0 { // the error would quote a line, which may be a secret
		return nil, fmt.Errorf("%s is malformed: it must be UTF-8 text with [SECTION] lines, each followed by KEY = VALUE lines", path)
	}
	all := map[string]section{}
	for _, s := range file.Sections() {
		all[sectionName(s.Name())] = keysOf(s)
	}
	return all, nil
}

// quotedSection matches a section such as [profile "my lab"]. The AWS command line writes it with single quotes.
var quotedSection = regexp.MustCompile(`^\s*(profile|services)\s+(?:"(.*)"|'(.*)')\s*$`)

// sectionName returns a section's name without its quotes and extra spaces.
func sectionName(text string) string {
	if m := quotedSection.FindStringSubmatch(text); m != nil {
		return m[1] + " " + m[2] + m[3]
	}
	return strings.Join(strings.Fields(text), " ")
}

// inlineComment matches what the parser removes from all lines but nested ones.
var inlineComment = regexp.MustCompile(`\s[#;].*`)

func keysOf(s *ini.Section) section {
	keys := section{}
	if spelling, isProfile := strings.CutPrefix(s.Name(), "profile "); isProfile {
		keys[spellingKey] = spelling
	}
	for _, key := range s.Keys() {
		keys[key.Name()] = key.Value()
		for _, line := range key.NestedValues() {
			name, value, _ := strings.Cut(inlineComment.ReplaceAllString(line, ""), "=")
			keys[key.Name()+"."+strings.ToLower(strings.TrimSpace(name))] = strings.TrimSpace(value)
		}
	}
	return keys
}

// endpointOf returns the text of the endpoint that applies.
func endpointOf(profile, services section) string {
	ignore := cmp.Or(os.Getenv("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"), profile["ignore_configured_endpoint_urls"])
	if strings.EqualFold(ignore, "true") {
		return defaultEndpoint
	}
	return cmp.Or(os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"),
		services["s3.endpoint_url"], profile["s3.endpoint_url"], profile["endpoint_url"], defaultEndpoint)
}

// parseAddressing returns whether a bucket's name goes into the host or into the path.
func parseAddressing(style string, endpoint *url.URL) (minio.BucketLookupType, error) {
	switch strings.ToLower(style) {
	case "", "auto":
		return minio.BucketLookupAuto, nil
	case "path":
		return minio.BucketLookupPath, nil
	case "virtual":
		if net.ParseIP(endpoint.Hostname()) != nil { // it has no subdomains
			return minio.BucketLookupPath, nil
		}
		return minio.BucketLookupDNS, nil
	}
	return 0, fmt.Errorf("the AWS profile's addressing_style must be auto, path or virtual, not %.40q", style)
}

func parseEndpoint(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err == nil {
		isWeb := u.Scheme == location.HTTP || u.Scheme == location.HTTPS
		onlyHost := u.User == nil && u.RawQuery == "" && strings.Trim(u.Path, "/") == ""
		if isWeb && onlyHost && u.Host != "" {
			return u, nil
		}
	}
	return nil, errors.New("the S3 endpoint must be https://HOST[:PORT] or http://HOST[:PORT]; check AWS_ENDPOINT_URL and the profile's endpoint_url")
}

// trusting returns the configuration that trusts the authorities in a file, or nil if path is empty.
func trusting(path string) (*tls.Config, error) {
	if path == "" {
		return nil, nil
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("reading the AWS CA bundle: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("the AWS CA bundle %s has no certificate in PEM format", path)
	}
	return &tls.Config{RootCAs: roots}, nil
}

// credentialsOf returns the credentials in the variables, or else those of a profile, or else nil.
func credentialsOf(name string, profile section) (*credentials.Credentials, error) {
	id, secret, token := os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("AWS_SECRET_ACCESS_KEY"), os.Getenv("AWS_SESSION_TOKEN")
	origin := "the environment"
	if id == "" && secret == "" {
		if profile["role_arn"] != "" {
			return nil, cause.WithHint(fmt.Errorf("the AWS profile %q assumes a role, which is not supported", name),
				`put its keys into the environment first: eval "$(aws configure export-credentials --format env)"`)
		}
		id, secret, token = profile["aws_access_key_id"], profile["aws_secret_access_key"], profile["aws_session_token"]
		origin = fmt.Sprintf("the AWS profile %q", name)
	}
	switch {
	case id != "" && secret != "":
		return credentials.NewStaticV4(id, secret, token), nil
	case id != "" || secret != "":
		return nil, fmt.Errorf("%s must set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither", origin)
	case cmp.Or(profile["sso_session"], profile["sso_start_url"]) != "":
		return credentials.NewFileAWSCredentials("", cmp.Or(profile[spellingKey], name)), nil
	case profile["credential_process"] != "":
		return credentials.New(&credentialProcess{profile: name, command: profile["credential_process"]}), nil
	}
	return nil, nil
}
