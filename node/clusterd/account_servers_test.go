package clusterd

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/go-ldap/ldap/v3"

	"quorate/test/kit/port"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
)

// bindPassword is the password of the accounts that administer and read the directories.
const bindPassword = "Bind-secret-7c1f"

// directoryServer is an LDAP server on a loopback address.
type directoryServer struct {
	t         *testing.T
	dir, host string
	url       string
	ca        string     // PEM
	admin     *ldap.Conn // may change everything
	stop      func()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newDirectoryServer prepares a directory with a self-signed certificate for the server's address.
func newDirectoryServer(t *testing.T, program string) *directoryServer {
	skip.IfShort(t)
	skip.UnlessServer(t, program)
	dir, err := os.MkdirTemp("", "ldap") // t.TempDir is too long for the paths of sockets
	must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	// Samba's ports are fixed, so each process of this test has its own address.
	s := &directoryServer{t: t, dir: dir, host: fmt.Sprintf("127.255.%d.%d", os.Getpid()/250%250, 1+os.Getpid()%250)}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "directory"}, IPAddresses: []net.IP{net.ParseIP(s.host)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour), IsCA: true, BasicConstraintsValid: true,
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	must(t, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	must(t, err)
	s.ca = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}))
	must(t, os.WriteFile(filepath.Join(dir, "cert.pem"), []byte(s.ca), 0o600))
	must(t, os.WriteFile(filepath.Join(dir, "key.pem"), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}), 0o600))
	return s
}

// run starts the server, and binds as its administrator.
func (s *directoryServer) run(administrator string, command ...string) {
	log, err := os.Create(filepath.Join(s.dir, "output"))
	must(s.t, err)
	defer log.Close()
	server := exec.Command(command[0], command[1:]...)
	server.Stdout = log
	server.Stderr = log
	server.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(s.t, server.Start())
	s.stop = sync.OnceFunc(func() {
		_ = server.Process.Kill()
		_ = server.Wait()
	})
	s.t.Cleanup(s.stop)
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: s.host}
	config.RootCAs.AppendCertsFromPEM([]byte(s.ca))
	if !wait.True(wait.Limit, func() bool {
		s.admin, err = ldap.DialURL(s.url, ldap.DialWithTLSConfig(config))
		return err == nil
	}) {
		output, _ := os.ReadFile(log.Name())
		s.t.Fatalf("%s does not accept connections: %v\n%s", command[0], err, output)
	}
	s.t.Cleanup(func() { _ = s.admin.Close() })
	must(s.t, s.admin.Bind(administrator, bindPassword))
}

// startSamba starts a domain controller of corp.test that serves only LDAP.
func startSamba(t *testing.T) *directoryServer {
	s := newDirectoryServer(t, "/usr/sbin/samba")
	if os.Geteuid() != 0 {
		t.Skip("a domain controller needs root")
	}
	provision := exec.CommandContext(t.Context(), "samba-tool", "domain", "provision", "--configfile=/dev/null", "--targetdir="+s.dir,
		"--realm=CORP.TEST", "--domain=CORP", "--server-role=dc", "--dns-backend=NONE", "--host-name=dc1", "--host-ip="+s.host,
		"--adminpass="+bindPassword)
	for _, option := range []string{
		"interfaces=" + s.host + "/8", "bind interfaces only=yes", "server services=ldap",
		"vfs objects=dfs_samba4 acl_xattr xattr_tdb", // the file system may lack extended attributes
		"tls certfile=" + s.dir + "/cert.pem", "tls keyfile=" + s.dir + "/key.pem", "tls cafile=" + s.dir + "/cert.pem",
		"pid directory=" + s.dir, "ncalrpc dir=" + s.dir + "/rpc", "log file=" + s.dir + "/log",
	} {
		provision.Args = append(provision.Args, "--option="+option)
	}
	if output, err := provision.CombinedOutput(); err != nil {
		t.Fatalf("samba-tool: %v\n%s", err, output)
	}
	s.url = "ldaps://" + s.host
	s.run("Administrator@corp.test", "/usr/sbin/samba", "--foreground", "--debug-stdout", "--model=single",
		"--configfile="+filepath.Join(s.dir, "etc/smb.conf"))
	return s
}

// startOpenLDAP starts an empty directory dc=example,dc=test. It also returns a URL for StartTLS.
func startOpenLDAP(t *testing.T) (s *directoryServer, startTLS string) {
	s = newDirectoryServer(t, "/usr/sbin/slapd")
	// bind_anon_dn accepts every name with an empty password, as Active Directory does.
	config := fmt.Sprintf(`include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/nis.schema
modulepath /usr/lib/ldap
moduleload back_mdb
allow bind_anon_dn
TLSCertificateFile %[1]s/cert.pem
TLSCertificateKeyFile %[1]s/key.pem
database mdb
directory %[1]s
suffix dc=example,dc=test
rootdn cn=admin,dc=example,dc=test
rootpw %[2]s
`, s.dir, bindPassword)
	path := filepath.Join(s.dir, "slapd.conf")
	must(t, os.WriteFile(path, []byte(config), 0o600))
	s.url, startTLS = fmt.Sprintf("ldaps://%s:%d", s.host, port.Reserve(t)), fmt.Sprintf("ldap://%s:%d", s.host, port.Reserve(t))
	s.run("cn=admin,dc=example,dc=test", "/usr/sbin/slapd", "-d", "none", "-f", path, "-h", s.url+" "+startTLS)
	return s, startTLS
}

// add creates an entry from the names and values of its attributes in turn.
func (s *directoryServer) add(dn string, pairs ...string) {
	s.t.Helper()
	values, request := map[string][]string{}, ldap.NewAddRequest(dn, nil)
	for i := 0; i < len(pairs); i += 2 {
		values[pairs[i]] = append(values[pairs[i]], pairs[i+1])
	}
	for name, all := range values {
		request.Attribute(name, all)
	}
	must(s.t, s.admin.Add(request))
}

func (s *directoryServer) replace(dn, attribute string, values ...string) {
	s.t.Helper()
	request := ldap.NewModifyRequest(dn, nil)
	request.Replace(attribute, values)
	must(s.t, s.admin.Modify(request))
}
