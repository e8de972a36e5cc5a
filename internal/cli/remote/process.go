package remote

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// renewBefore is how long before their expiration a process is asked for new credentials.
const renewBefore = time.Minute

// credentialProcess provides the credentials that a profile's credential_process prints. The S3 library's own
// provider knows no quotes, needs an argument, and repeats the process for every request if nothing expires.
// The library serializes the calls.
type credentialProcess struct {
	profile, command string
	expiration       time.Time // zero if the credentials do not expire
}

func (p *credentialProcess) IsExpired() bool {
	return !p.expiration.IsZero() && time.Until(p.expiration) < renewBefore
}

func (p *credentialProcess) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return p.Retrieve()
}

func (p *credentialProcess) Retrieve() (credentials.Value, error) {
	cmd := exec.Command("/bin/sh", "-c", p.command)
	cmd.Stderr = os.Stderr // for its prompts and its reason to fail
	out, err := cmd.Output()
	if err != nil {
		return credentials.Value{}, fmt.Errorf("the credential_process of the AWS profile %q failed: %w", p.profile, err)
	}
	var printed struct {
		AccessKeyID, SecretAccessKey, SessionToken string
		Expiration                                 time.Time
	}
	err = json.Unmarshal(out, &printed)
	if err != nil || printed.AccessKeyID == "" || printed.SecretAccessKey == "" { // the error may quote a secret
		return credentials.Value{}, fmt.Errorf(
			"the credential_process of the AWS profile %q must print JSON with AccessKeyId and SecretAccessKey", p.profile)
	}
	p.expiration = printed.Expiration
	return credentials.Value{
		AccessKeyID: printed.AccessKeyID, SecretAccessKey: printed.SecretAccessKey, SessionToken: printed.SessionToken,
		SignerType: credentials.SignatureV4,
	}, nil
}
