// Package unattend fills a user's answer file for Windows Setup with the name and the addresses of a clone, and puts it on a CD.
//
// The elements are those of Microsoft's Unattended Windows Setup Reference. Windows has never read a file of this package.
package unattend

import (
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/beevik/etree"

	"quorate/host/files/beneath"
	"quorate/internal/catalog"
	"quorate/internal/input/edited"
	"quorate/resources/vm/isoimage"
)

const (
	shellSetup, tcpip, dnsClient = "Microsoft-Windows-Shell-Setup", "Microsoft-Windows-TCPIP", "Microsoft-Windows-DNS-Client"
	fileName                     = "Autounattend.xml"
)

// computerName is a name of at most 15 bytes that has a letter ("ComputerName").
var computerName = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9-]{0,13}[A-Za-z0-9])?$`)

// Answers are a file and what is filled in. Without an Address the file's own settings for the network stay.
type Answers struct {
	File                   []byte
	Name, Address, Gateway string
	DNS                    []string
}

// Check returns why the file cannot be filled, for a VM with that many NICs.
func (a Answers) Check(nics int) error {
	if a.Address != "" && nics == 0 {
		return catalog.AddressNeedsNIC.Err(a.Address)
	}
	_, err := a.filled("")
	return err
}

// Write creates the CD. mac is the address of the first NIC.
func (a Answers) Write(path, mac string) error {
	text, err := a.filled(mac)
	if err != nil {
		return err
	}
	// Setup looks in the root of removable media, for either name ("Windows Setup Automation Overview", "Implicit Answer File Search Order").
	return isoimage.Write(path, "UNATTEND", map[string][]byte{fileName: text, "Unattend.xml": text})
}

// ComputerNameIn returns the name on a CD that Write has made.
func ComputerNameIn(path string) (string, error) {
	image, err := beneath.Open(filepath.Dir(path), filepath.Base(path), os.O_RDONLY, 0)
	if err != nil {
		return "", err
	}
	defer image.Close()
	text, err := isoimage.ReadFile(image, fileName)
	if err != nil {
		return "", err
	}
	root, err := parse(text)
	if err != nil {
		return "", err
	}
	return only(component(root, shellSetup), "ComputerName").Text(), nil
}

func parse(text []byte) (*etree.Element, error) {
	doc := etree.NewDocument()
	doc.ReadSettings.CharsetReader = func(_ string, in io.Reader) (io.Reader, error) { return in, nil } // edited.Text has decoded it
	if err := doc.ReadFromBytes(edited.Text(text)); err != nil {
		if syntax, is := errors.AsType[*xml.SyntaxError](err); is { // its text quotes the file, such as a password with an &
			err = fmt.Errorf("XML syntax error on line %d", syntax.Line)
		}
		return nil, catalog.AnswerFileInvalid.Err(err)
	}
	if root := doc.Root(); root == nil || root.Tag != "unattend" || root.Space != "" {
		return nil, catalog.AnswerFileInvalid.Err("it does not begin with <unattend>")
	}
	return doc.Root(), nil
}

// only returns the child with a name and attributes, and adds it if there is none.
func only(parent *etree.Element, name string, attributes ...string) *etree.Element {
	for _, e := range parent.SelectElements(name) {
		differs := false
		for pair := range slices.Chunk(attributes, 2) {
			differs = differs || !strings.EqualFold(e.SelectAttrValue(pair[0], ""), pair[1])
		}
		if !differs {
			return e
		}
	}
	e := parent.CreateElement(name)
	for pair := range slices.Chunk(attributes, 2) {
		e.CreateAttr(pair[0], pair[1])
	}
	return e
}

// component returns one of the pass specialize, which the first boot of a clone runs. It has the architecture of the file's others.
func component(root *etree.Element, name string) *etree.Element {
	architecture := "amd64"
	if root.FindElement("//component[@processorArchitecture='amd64']") == nil &&
		root.FindElement("//component[@processorArchitecture='x86']") != nil {
		architecture = "x86"
	}
	c := only(only(root, "settings", "pass", "specialize"), "component", "name", name, "processorArchitecture", architecture)
	for pair := range slices.Chunk([]string{
		"publicKeyToken", "31bf3856ad364e35", "language", "neutral", "versionScope", "nonSxS",
		"xmlns:wcm", "http://schemas.microsoft.com/WMIConfig/2002/State",
	}, 2) {
		c.CreateAttr(pair[0], pair[1])
	}
	return c
}

func (a Answers) filled(mac string) ([]byte, error) {
	root, err := parse(a.File)
	if err != nil {
		return nil, err
	}
	if !computerName.MatchString(a.Name) || strings.Trim(a.Name, "0123456789") == "" {
		return nil, catalog.ComputerNameInvalid.Err(a.Name)
	}
	only(component(root, shellSetup), "ComputerName").SetText(a.Name)
	if a.Address+a.Gateway != "" || len(a.DNS) > 0 {
		if err := a.fillNetwork(root, strings.ToUpper(strings.ReplaceAll(mac, ":", "-"))); err != nil {
			return nil, err
		}
	}
	doc := etree.NewDocument()
	doc.CreateProcInst("xml", `version="1.0" encoding="utf-8"`)
	doc.SetRoot(root)
	return doc.WriteToBytes()
}

// fillNetwork keeps the order of the elements, which Setup demands ("Interface").
func (a Answers) fillNetwork(root *etree.Element, mac string) error {
	if prefix, err := netip.ParsePrefix(a.Address); err != nil || !prefix.Addr().Is4() {
		return catalog.AnswerAddressInvalid.Err(a.Address)
	}
	for _, text := range append([]string{cmp.Or(a.Gateway, "0.0.0.0")}, a.DNS...) {
		if address, err := netip.ParseAddr(text); err != nil || !address.Is4() {
			return catalog.AnswerAddressInvalid.Err(text)
		}
	}
	added := func(parent *etree.Element, name string, attributes ...string) *etree.Element {
		return only(parent, name, append(attributes, "wcm:action", "add")...)
	}
	nicIn := func(name string) *etree.Element {
		all := only(component(root, name), "Interfaces")
		all.Child = nil
		return added(all, "Interface")
	}
	nic := nicIn(tcpip)
	only(only(nic, "Ipv4Settings"), "DhcpEnabled").SetText("false")
	only(nic, "Identifier").SetText(mac)
	added(only(nic, "UnicastIpAddresses"), "IpAddress", "wcm:keyValue", "1").SetText(a.Address)
	if a.Gateway != "" {
		route := added(only(nic, "Routes"), "Route")
		only(route, "Identifier").SetText("0")
		only(route, "NextHopAddress").SetText(a.Gateway)
		only(route, "Prefix").SetText("0.0.0.0/0")
	}
	if len(a.DNS) > 0 {
		nic = nicIn(dnsClient)
		only(nic, "Identifier").SetText(mac)
		for i, server := range a.DNS {
			added(only(nic, "DNSServerSearchOrder"), "IpAddress", "wcm:keyValue", fmt.Sprint(i+1)).SetText(server)
		}
	}
	return nil
}
