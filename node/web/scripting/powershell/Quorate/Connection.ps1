Add-Type -AssemblyName System.Net.Http

$script:Session = $null
# Reads are repeated for this long after the connection is lost, which covers the move of the cluster's address.
$script:Patience = [TimeSpan]::FromMinutes(2)

# The check is compiled from an expression, because .NET calls it on a thread on which no script block can run.
function New-CertificateCheck([string]$File) {
    $trusted = New-Object Security.Cryptography.X509Certificates.X509Certificate2 (Convert-Path -LiteralPath $File)
    $expression = [Linq.Expressions.Expression]
    $types = [Net.Http.HttpRequestMessage], [Security.Cryptography.X509Certificates.X509Certificate2],
        [Security.Cryptography.X509Certificates.X509Chain], [Net.Security.SslPolicyErrors]
    [Linq.Expressions.ParameterExpression[]]$parameters = $types | ForEach-Object { $expression::Parameter($_) }
    $shown = $expression::Call($parameters[1], $types[1].GetMethod('GetRawCertDataString'))
    $isSame = $expression::Equal($shown, $expression::Constant($trusted.GetRawCertDataString()))
    $callback = [Net.Http.HttpClientHandler].GetProperty('ServerCertificateCustomValidationCallback').PropertyType
    $expression::Lambda($callback, $isSame, $parameters).Compile()
}

function Connect-Cluster {
    <# .SYNOPSIS
    Chooses the cluster for all other commands. Without it, they use QUORATE_CLUSTER, QUORATE_TOKEN and QUORATE_CERTIFICATE.
    .PARAMETER Name
    The name or the address of the cluster, with the console's port if that is not 7443.
    .PARAMETER Token
    A token from the console's page Scripts, as a string or a secure string.
    .PARAMETER CertificateFile
    The certificate from that page. One that this computer trusts needs none.
    .EXAMPLE
    Connect-Cluster 192.0.2.200 -Token (Read-Host -AsSecureString) -CertificateFile quorate.pem #>
    [CmdletBinding()]
    param([Parameter(Mandatory, Position = 0)][string]$Name, [Parameter(Mandatory)][object]$Token, [string]$CertificateFile)
    if ($Token -is [securestring]) { $Token = (New-Object Net.NetworkCredential '', $Token).Password }
    $address = New-Object UriBuilder "https://$($Name -replace '^https://')"
    if ($Name -notmatch ':\d+/?$') { $address.Port = 7443 }
    $handler = New-Object Net.Http.HttpClientHandler
    $handler.AutomaticDecompression = 'GZip'
    if ($CertificateFile) { $handler.ServerCertificateCustomValidationCallback = New-CertificateCheck $CertificateFile }
    $client = New-Object Net.Http.HttpClient $handler
    $client.BaseAddress, $client.Timeout = $address.Uri, [Threading.Timeout]::InfiniteTimeSpan
    $client.DefaultRequestHeaders.Authorization = New-Object Net.Http.Headers.AuthenticationHeaderValue 'Bearer', "$Token".Trim()
    $script:Session = @{ Client = $client; Host = $address.Host; Nodes = @{} }
    try {
        $script:Session.Name = (Invoke-Call 'ClusterService/Status').cluster.name
    } catch {
        $script:Session = $null
        $PSCmdlet.ThrowTerminatingError($_)
    }
}

function Disconnect-Cluster {
    <# .SYNOPSIS
    Forgets the cluster and its token. #>
    [CmdletBinding()]
    param()
    $script:Session = $null
}

function New-Failure([string]$Message, [string]$Code = 'invalid_argument') {
    $categories = @{
        not_found = 'ObjectNotFound'; permission_denied = 'PermissionDenied'; unauthenticated = 'AuthenticationError'
        invalid_argument = 'InvalidArgument'; unavailable = 'ConnectionError'; deadline_exceeded = 'OperationTimeout'
    }
    $category = if ($categories[$Code]) { $categories[$Code] } else { 'InvalidOperation' }
    New-Object Management.Automation.ErrorRecord (New-Object InvalidOperationException $Message), $Code, $category, $null
}

function Get-Session {
    if (-not $script:Session -and $env:QUORATE_CLUSTER -and $env:QUORATE_TOKEN) {
        Connect-Cluster $env:QUORATE_CLUSTER -Token $env:QUORATE_TOKEN -CertificateFile $env:QUORATE_CERTIFICATE
    }
    if (-not $script:Session) { throw (New-Failure 'No cluster is connected: run Connect-Cluster first.' 'unavailable') }
    $script:Session
}

# Invoke-Call sends one request. $Prefix is '', '/preview' or '/start'.
function Invoke-Call([string]$Call, [hashtable]$Body = @{}, [string]$Prefix = '', [TimeSpan]$Timeout = [TimeSpan]::FromDays(1)) {
    $session = Get-Session
    $content = New-Object Net.Http.StringContent (ConvertTo-Json $Body -Depth 10 -Compress), ([Text.Encoding]::UTF8), 'application/json'
    $limit = New-Object Threading.CancellationTokenSource $Timeout
    try {
        $sending = $session.Client.PostAsync("$Prefix/quorate.api.v1.$Call", $content, $limit.Token)
        while (-not $sending.Wait(200)) { } # Ctrl+C works between two waits
        $text = [Text.Encoding]::UTF8.GetString($sending.Result.Content.ReadAsByteArrayAsync().Result)
    } catch {
        throw (New-Failure "$($session.Host) cannot be reached: $($_.Exception.GetBaseException().Message)" 'unavailable')
    } finally {
        $limit.Dispose()
    }
    if ($sending.Result.Content.Headers.ContentType.MediaType -ne 'application/json') {
        throw (New-Failure "$($session.Host) does not have the call ${Call}: check its name, and the cluster's version." 'unimplemented')
    }
    $response = ConvertFrom-Json $text
    if (-not $sending.Result.IsSuccessStatusCode) { throw (New-Failure $response.message $response.code) }
    $response
}

# Read-Call makes a call that can be repeated, and repeats it if the connection is lost.
function Read-Call([string]$Call, [hashtable]$Body = @{}, [string]$Prefix = '') {
    $null = Get-Session
    for ($until = [DateTime]::UtcNow + $script:Patience; ; Start-Sleep -Milliseconds 500) {
        try {
            return Invoke-Call $Call $Body $Prefix -Timeout ([TimeSpan]::FromSeconds(30))
        } catch {
            if ($_.CategoryInfo.Category -ne 'ConnectionError' -or [DateTime]::UtcNow -gt $until) { throw }
        }
    }
}

# Read-Recent serves a pipeline, which would otherwise ask once for each object. Any change ends its memory.
function Read-Recent([string]$Call) {
    $session = Get-Session
    if (-not $session.Recent -or $session.Recent.Until -lt [DateTime]::UtcNow) { $session.Recent = @{} }
    if (-not $session.Recent[$Call]) {
        $session.Recent[$Call] = Read-Call $Call
        if (-not $session.Recent.Until) { $session.Recent.Until = [DateTime]::UtcNow.AddSeconds(1) }
    }
    $session.Recent[$Call]
}

function Invoke-ClusterApi {
    <# .SYNOPSIS
    Makes any call of the API, and returns its response. openapi.json describes the calls.
    .EXAMPLE
    Invoke-ClusterApi ClusterService/TrashList #>
    [CmdletBinding()]
    param([Parameter(Mandatory, Position = 0)][string]$Call, [Parameter(Position = 1)][hashtable]$Body = @{})
    try { Invoke-Call $Call $Body } catch { $PSCmdlet.ThrowTerminatingError($_) }
}

# Get-Status refuses another cluster than the connected one.
function Get-Status([object]$Cluster) {
    $session, $name = (Get-Session), (Get-Name $Cluster)
    if ($name -and $name -notin '.', $session.Host -and $name.Split('.')[0] -ne $session.Name) {
        throw (New-Failure "The connected cluster is $($session.Name), not ${name}: run Connect-Cluster first.")
    }
    Read-Recent 'ClusterService/Status'
}

function Get-Name([object]$Item) {
    if ($null -eq $Item -or $Item -is [string]) { return $Item }
    if ($Item.VMName) { $Item.VMName } else { $Item.Name }
}

# Get-Owner returns a node's name that also has the property Name, since scripts use an owner in both ways.
function Get-Owner([string]$Name) {
    $known = $script:Session.Nodes
    if (-not $known.ContainsKey($Name)) { $known[$Name] = [string]::new($Name.ToCharArray()) | Add-Member Name $Name -PassThru }
    $known[$Name]
}

function ConvertFrom-Milliseconds([long]$Time) { if ($Time) { [DateTimeOffset]::FromUnixTimeMilliseconds($Time).LocalDateTime } }

# Assert-Chosen refuses an empty value for a parameter whose absence means all objects. It is most likely a variable that was never set.
function Assert-Chosen($Cmdlet) {
    $given = $Cmdlet.MyInvocation.BoundParameters
    foreach ($parameter in 'Name', 'ComputerName', 'Tag', 'Group', 'InputObject') {
        if (-not $given.ContainsKey($parameter)) { continue }
        $values = @($given[$parameter])
        if (-not $values.Count -or $values.Where({ -not $_ }).Count) { throw (New-Failure "-$parameter is empty: give a name.") }
    }
}

# Select-Named returns the items with one of the names. A name without a wildcard that matches none is an error.
function Select-Named($Cmdlet, [object[]]$Items, [object[]]$Names, [string]$Kind) {
    Assert-Chosen $Cmdlet
    if (-not $Names) { return $Items }
    foreach ($name in $Names) {
        $pattern = if ($name -is [string]) { $name } else { [WildcardPattern]::Escape($name.Name) }
        $found = @($Items | Where-Object { $_ -and $_.name -like $pattern })
        if (-not $found -and $pattern -notmatch '[*?]') {
            Write-Failure $Cmdlet (New-Failure "There is no $Kind `"$pattern`"." 'not_found')
        }
        $found
    }
}
