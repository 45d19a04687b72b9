version: "2"
run:
  timeout: 60m # in CI it gets only idle CPU time
  allow-parallel-runners: true
linters:
  default: none
  enable:
    - depguard
    - errcheck
    - errorlint
    - funlen
    - godot
    - govet
    - ineffassign
    - lll
    - misspell
    - revive
    - staticcheck
    - unconvert
    - unparam
    - unused
    - usetesting
  settings:
    misspell:
      ignore-rules: [exportfs] # a program
    depguard:
      rules:
        pure:
          files:
            - "**/quorum/*.go"
            - "**/resources/*.go"
            - "**/migration/*.go"
            - "**/csv/*.go"
            - "**/csv/volume/*.go"
            - "**/cluster/*.go"
            - "!**/*_test.go"
            - "!**/test/**"
          deny:
            - { pkg: "os$", desc: "a pure package does no I/O" }
            - { pkg: "net$", desc: "a pure package does no I/O" }
            - { pkg: "math/rand", desc: "a pure package uses no randomness" }
            - { pkg: "crypto/rand", desc: "a pure package uses no randomness" }
            - { pkg: "go.uber.org/zap", desc: "a pure package returns its events instead of logging them" }
    errcheck:
      exclude-functions:
        - (*os.File).Close
        - (io.Closer).Close
        - (net.Conn).Close
        - (net.Listener).Close
        - (quorate/host/disk.Device).Close
        - (quorate/host/disk.LUN).Close
        - (*quorate/host/disk/iscsi.session).Close
        - (*net.conn).Close
        - (*debug/elf.File).Close
        - (*github.com/vishvananda/netns.NsHandle).Close
        # A program cannot report that printing has failed.
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
    lll:
      line-length: 140
    funlen:
      # A function has at most 120 lines: a longer one is hard to review. The linter does not count
      # the first and the last line.
      lines: 118
      statements: -1
      ignore-comments: false
    usetesting:
      # A t.TempDir is too long for a unix socket in it (108 bytes), and one with
      # mounts in it is removed too early.
      os-mkdir-temp: false
    revive:
      rules:
        - name: exported
        - name: package-comments
        - name: error-naming
        - name: error-return
        - name: receiver-naming
        - name: indent-error-flow
  exclusions:
    rules:
      # These fixtures are files of other programs, with their own line breaks.
      - path: resources/vm/foreign/appliance_test\.go
        linters: [lll]
      - path: _test\.go
        linters: [errcheck, unparam, revive]
      # The error of a deferred Close cannot be returned.
      - source: '^\s*defer \w+(\.\w+)*\.Close\(\)'
        linters: [errcheck]
      # An error of Validate begins with the option's name.
      - text: "ST1005:"
        source: '(errors\.New|fmt\.Errorf)\("[A-Z]\w+(:| and [A-Z]\w+ must be )'
        linters: [staticcheck]
      # age deprecates X25519 keys, which are not post-quantum. Existing backup targets have such keys, and they must keep working.
      - text: 'SA1019: filippo\.io/age\.(GenerateX25519Identity|ParseRecipients) '
        linters: [staticcheck]
formatters:
  enable:
    - gofumpt
  settings:
    gofumpt:
      module-path: quorate # has no dot, and would be taken for the standard library
