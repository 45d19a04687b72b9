$script:PowerStates = @{
    running = 'Running'; off = 'Off'; saved = 'Saved'; paused = 'Paused'; starting = 'Starting'; stopping = 'Stopping'
    failed = 'OffCritical'; unknown = 'Other'
}

# ConvertTo-VM makes few calls of functions, because it runs for thousands of VMs.
function ConvertTo-VM([object[]]$Listed) {
    $owners, $states = @{}, $script:PowerStates
    foreach ($vm in $Listed) {
        $node = [string]$vm.node
        if (-not $owners.ContainsKey($node)) { $owners[$node] = Get-Owner $node }
        $made = [pscustomobject]@{
            Name = $vm.name; VMName = $vm.name; State = $states[$vm.power]; ComputerName = $node; OwnerNode = $owners[$node]
            Uptime = [TimeSpan]::new(10000 * [long]$vm.uptimeMs); ProcessorCount = [int]$vm.cpus; MemoryStartup = [long]$vm.memoryMib * 1MB
            MemoryAssigned = [long]$vm.assignedMemoryMib * 1MB; Listed = $vm
        }
        $made.PSTypeNames.Insert(0, 'Quorate.VirtualMachine') # with PSTypeName, each property above is looked up in the type's data
        $made
    }
}

function Get-CpuUsage($VM) {
    $use = (Read-Recent 'InventoryService/VmUsage').machines | Where-Object name -eq $VM.Name
    [int]([long]$use.use.cpuMilli / 10 / [Math]::Max(1, $VM.ProcessorCount))
}

$derived = @{
    Id = { [guid]$this.Listed.uuid }; VMId = { [guid]$this.Listed.uuid }; Notes = { [string]$this.Listed.description }
    Path = { $this.Listed.folder }; ConfigurationLocation = { $this.Listed.folder }; Volume = { $this.Listed.volume }
    Generation = { if ($this.Listed.firmware -eq 'uefi') { 2 } else { 1 } }; DynamicMemoryEnabled = { $false }
    IsClustered = { [bool]$this.Listed.highlyAvailable }; IsTemplate = { [bool]$this.Listed.template }
    Status = { if ($this.Listed.detail) { $this.Listed.detail } else { 'Operating normally' } }
    Tags = { , [string[]]@($this.Listed.tags | Where-Object { $_ }) }
    ParentSnapshotName = { ($this.Listed.checkpoints | Where-Object current).name }
    # A property runs in the scope of its reader, which does not see the module's own functions.
    LastBackup = { & @(Get-Module Quorate)[0] { ConvertFrom-Milliseconds $args[0] } $this.Listed.lastBackupMs }
    CPUUsage = { & @(Get-Module Quorate)[0] { Get-CpuUsage $args[0] } $this }
    HardDrives = { , @(& @(Get-Module Quorate)[0] { ConvertTo-HardDiskDrive $args[0] } $this) }
    NetworkAdapters = { , @(& @(Get-Module Quorate)[0] { ConvertTo-NetworkAdapter $args[0] } $this) }
    DVDDrives = { , @(& @(Get-Module Quorate)[0] { ConvertTo-DvdDrive $args[0] } $this) }
}
foreach ($name in $derived.Keys) {
    Update-TypeData -TypeName Quorate.VirtualMachine -MemberType ScriptProperty -MemberName $name -Value $derived[$name] -Force
}

# Resolve-VM returns the VMs that names, patterns or objects stand for, as far as they are on the nodes of -ComputerName.
function Resolve-VM($Cmdlet, [object[]]$VMs = @('*'), [switch]$Afresh) {
    Assert-Chosen $Cmdlet
    $nodes = foreach ($computer in $Cmdlet.MyInvocation.BoundParameters['ComputerName']) { $computer.Split('.')[0] }
    if ($nodes) { $nodes = (Select-Named $Cmdlet (Get-Status).nodes $nodes 'node').name; if (-not $nodes) { return } }
    foreach ($wanted in $VMs) {
        if (-not $Afresh -and $wanted.PSTypeNames -contains 'Quorate.VirtualMachine') {
            $found = $wanted
        } else {
            $name = Get-Name $wanted
            if (-not $name) { throw (New-Failure 'The name of a VM is empty.') }
            $list = Read-Call 'InventoryService/VmList' @{ names = @($name); withoutGroups = $true }
            foreach ($warning in $list.warnings) { $Cmdlet.WriteWarning($warning) }
            $found = ConvertTo-VM $list.vms
        }
        if ($nodes) { $found = $found | Where-Object ComputerName -in $nodes }
        if (-not $found -and (Get-Name $wanted) -notmatch '[*?]') {
            Write-Failure $Cmdlet (New-Failure "There is no VM `"$(Get-Name $wanted)`"$(if ($nodes) { " on $nodes" })." 'not_found')
        }
        $found
    }
}

function Get-VM {
    <# .SYNOPSIS
    Returns the VMs of the whole cluster, or those on the nodes of -ComputerName. Templates need -IncludeTemplates, or their name.
    .EXAMPLE
    Get-VM sql* | Where-Object State -eq Running #>
    [CmdletBinding(PositionalBinding = $false)]
    param(
        [Parameter(Position = 0, ValueFromPipeline)][Alias('VMName', 'ClusterObject')][ValidateNotNullOrEmpty()][object[]]$Name = '*',
        [string[]]$ComputerName,
        [guid]$Id,
        [string[]]$Tag,
        [switch]$IncludeTemplates
    )
    process {
        foreach ($vm in Resolve-VM $PSCmdlet $Name -Afresh) {
            if ($vm.Listed.template -and -not $IncludeTemplates -and $vm.Name -notin $Name) { continue }
            if ($Id -and $vm.Id -ne $Id -or $Tag -and -not ($vm.Tags | Where-Object { $_ -in $Tag })) { continue }
            $vm
        }
    }
}

function New-VM {
    <# .SYNOPSIS
    Creates a VM with an empty disk, from an uploaded image (-VHDPath), or from a template. It is highly available, and off.
    .EXAMPLE
    New-VM web1 -Template debian13 | Start-VM #>
    [CmdletBinding(SupportsShouldProcess, PositionalBinding = $false)]
    param(
        [Parameter(Mandatory, Position = 0, ValueFromPipelineByPropertyName)][Alias('VMName')][string]$Name,
        [Parameter(Position = 1)][long]$MemoryStartupBytes,
        [Parameter(Position = 2)][ValidateSet(1, 2)][int]$Generation,
        [long]$NewVHDSizeBytes,
        [string]$VHDPath,
        [string]$Template,
        [string]$SwitchName,
        [string]$Path,
        [ValidateNotNullOrEmpty()][string]$ComputerName,
        [ValidateSet('Linux', 'Windows')][string]$OS,
        [switch]$Force
    )
    process {
        $volume, $place = (Get-VolumeName $Path), $(if ($ComputerName) { @{ node = $ComputerName } } else { @{ best = $true } })
        if ($Template) {
            if (Get-Fields $PSCmdlet @{ MemoryStartupBytes = 1; Generation = 2; NewVHDSizeBytes = 3; VHDPath = 4; SwitchName = 5; OS = 6 } |
                    ForEach-Object Count) {
                throw (New-Failure 'A clone has the hardware of its template: change it afterwards, as with Set-VM.')
            }
            $call, $body = 'VmClone', @{ name = $Template; newName = $Name; volume = $volume }
        } else {
            $call, $body = 'VmCreate', @{
                name = $Name; volume = $volume; cpus = 1; diskSize = $NewVHDSizeBytes; image = $VHDPath
                memoryMib = if ($MemoryStartupBytes) { ConvertTo-MiB $MemoryStartupBytes } else { 1024 }
                networks = @($SwitchName | Where-Object { $_ })
                hardware = @{ os = $OS.ToLower(); firmware = ('', 'bios', 'uefi')[$Generation] }
            }
        }
        if ((Invoke-Change $PSCmdlet $Name 'Create the VM' "ClusterService/$call" $body -Long) -and
            (Invoke-Change $PSCmdlet $Name 'Make highly available' 'ClusterService/VmAdd' @{ name = $Name; place = $place })) {
            Resolve-VM $PSCmdlet $Name
        }
    }
}

# Get-VolumeName takes the name of a volume, or its directory as Windows or Linux writes it.
function Get-VolumeName([string]$Path) {
    if ($Path -notmatch '^(?:(?:[a-z]:)?[\\/]ClusterStorage[\\/])?([^\\/]*)[\\/]?$') {
        throw (New-Failure "`"$Path`" is not a volume: each VM has a directory at the top of one, such as C:\ClusterStorage\Volume1.")
    }
    $Matches[1]
}

function Set-VM {
    <# .SYNOPSIS
    Changes the memory, the processors, the notes or the tags of VMs. #>
    [CmdletBinding(SupportsShouldProcess, PositionalBinding = $false)]
    param(
        [Parameter(Mandatory, Position = 0, ValueFromPipeline)][Alias('VM', 'VMName')][object[]]$Name,
        [string[]]$ComputerName,
        [long]$MemoryStartupBytes,
        [int]$ProcessorCount,
        [string]$Notes,
        [string[]]$AddTag,
        [string[]]$RemoveTag,
        [switch]$StaticMemory,
        [switch]$Passthru
    )
    process {
        $set = Get-Fields $PSCmdlet @{ ProcessorCount = 'cpus'; Notes = 'description' }
        if ($PSBoundParameters.ContainsKey('MemoryStartupBytes')) { $set.memoryMib = ConvertTo-MiB $MemoryStartupBytes }
        foreach ($vm in Resolve-VM $PSCmdlet $Name -Afresh) {
            $body = @{ set = $set }
            if ($AddTag -or $RemoveTag) {
                $all = @($vm.Tags + @($AddTag | Where-Object { $_ -and $_ -notin $vm.Tags }) | Where-Object { $_ -notin $RemoveTag })
                $body = @{ set = $set + @{ tags = @{ all = $all } }; expected = @{ tags = @{ all = $vm.Tags } } }
            }
            if ($body.set.Count) { Invoke-OnVMs $PSCmdlet $vm 'Change the VM' 'VmChange' $body } elseif ($Passthru) { $vm }
        }
    }
}

function Rename-VM {
    <# .SYNOPSIS
    Renames a VM that is off. #>
    [CmdletBinding(SupportsShouldProcess, PositionalBinding = $false)]
    param(
        [Parameter(Mandatory, Position = 0, ValueFromPipeline)][Alias('VM', 'VMName')][object[]]$Name,
        [Parameter(Mandatory, Position = 1)][string]$NewName,
        [string[]]$ComputerName
    )
    process {
        Invoke-OnVMs $PSCmdlet $Name 'Rename the VM' 'VmRename' @{ newName = $NewName }
    }
}

function Remove-VM {
    <# .SYNOPSIS
    Moves VMs that are off to the trash. Unlike Hyper-V, it takes their disks along, and so needs -IncludeDisks. #>
    [CmdletBinding(SupportsShouldProcess, ConfirmImpact = 'High', PositionalBinding = $false)]
    param(
        [Parameter(Mandatory, Position = 0, ValueFromPipeline)][Alias('VM', 'VMName')][object[]]$Name,
        [string[]]$ComputerName,
        [switch]$IncludeDisks,
        [switch]$Force
    )
    process {
        if (-not $IncludeDisks) {
            throw (New-Failure 'A VM is deleted with its disks: add -IncludeDisks, or use Remove-ClusterGroup to keep its files.')
        }
        Invoke-OnVMs $PSCmdlet $Name 'Delete the VM and its disks' 'VmDelete'
    }
}

function Start-VM {
    <# .SYNOPSIS
    Starts VMs, and waits until they run. #>
    [CmdletBinding(SupportsShouldProcess, PositionalBinding = $false)]
    param(
        [Parameter(Mandatory, Position = 0, ValueFromPipeline)][Alias('VM', 'VMName')][object[]]$Name,
        [string[]]$ComputerName,
        [switch]$Passthru
    )
    process {
        Invoke-OnVMs $PSCmdlet $Name 'Start the VM' 'VmStart' @{ wait = $true } -Long
    }
}

function Stop-VM {
    <# .SYNOPSIS
    Shuts guests down, and waits until they are off. Only -TurnOff cuts the power. -Force skips the confirmation. #>
    [CmdletBinding(SupportsShouldProcess, PositionalBinding = $false)]
    param(
        [Parameter(Mandatory, Position = 0, ValueFromPipeline)][Alias('VM', 'VMName')][object[]]$Name,
        [string[]]$ComputerName,
        [switch]$TurnOff,
        [switch]$Save,
        [switch]$Force,
        [switch]$Passthru
    )
    process {
        if ($Save -and $TurnOff) { throw (New-Failure 'Give either -Save or -TurnOff.') }
        if ($Save) { return Invoke-OnVMs $PSCmdlet $Name 'Save the VM' 'VmSave' @{ wait = $true } -Long }
        Invoke-OnVMs $PSCmdlet $Name 'Stop the VM' 'VmStop' @{ wait = $true; hard = [bool]$TurnOff } -Long
    }
}

function Restart-VM {
    <# .SYNOPSIS
    Resets VMs, as in Hyper-V. -Type Reboot shuts their guests down first. #>
    [CmdletBinding(SupportsShouldProcess, ConfirmImpact = 'High', PositionalBinding = $false)]
    param(
        [Parameter(Mandatory, Position = 0, ValueFromPipeline)][Alias('VM', 'VMName')][object[]]$Name,
        [string[]]$ComputerName,
        [ValidateSet('Reset', 'Reboot')][string]$Type = 'Reset',
        [switch]$Force,
        [switch]$Passthru
    )
    process {
        $operation = @{ Reset = 'reset'; Reboot = 'restart' }[$Type]
        Invoke-OnVMs $PSCmdlet $Name "$Type the VM" 'VmControl' @{ operation = $operation; wait = $true } -Long
    }
}

function Save-VM {
    <# .SYNOPSIS
    Writes the memory of VMs to their volumes, and stops them. #>
    [CmdletBinding(SupportsShouldProcess, PositionalBinding = $false)]
    param(
        [Parameter(Mandatory, Position = 0, ValueFromPipeline)][Alias('VM', 'VMName')][object[]]$Name,
        [string[]]$ComputerName,
        [switch]$Passthru
    )
    process {
        Invoke-OnVMs $PSCmdlet $Name 'Save the VM' 'VmSave' @{ wait = $true } -Long
    }
}

function Suspend-VM {
    <# .SYNOPSIS
    Pauses VMs. #>
    [CmdletBinding(SupportsShouldProcess, PositionalBinding = $false)]
    param(
        [Parameter(Mandatory, Position = 0, ValueFromPipeline)][Alias('VM', 'VMName')][object[]]$Name,
        [string[]]$ComputerName,
        [switch]$Passthru
    )
    process {
        Invoke-OnVMs $PSCmdlet $Name 'Pause the VM' 'VmControl' @{ operation = 'pause'; wait = $true } -Long
    }
}

function Resume-VM {
    <# .SYNOPSIS
    Lets paused VMs continue. #>
    [CmdletBinding(SupportsShouldProcess, PositionalBinding = $false)]
    param(
        [Parameter(Mandatory, Position = 0, ValueFromPipeline)][Alias('VM', 'VMName')][object[]]$Name,
        [string[]]$ComputerName,
        [switch]$Passthru
    )
    process {
        Invoke-OnVMs $PSCmdlet $Name 'Resume the VM' 'VmControl' @{ operation = 'resume'; wait = $true } -Long
    }
}

# Move-ToNode migrates the VMs that run, and gives the others another owner. An empty node is the best one.
function Move-ToNode($Cmdlet, [object[]]$VMs, [string]$Node, [string]$Call = 'LiveMigrate') {
    foreach ($vm in Resolve-VM $Cmdlet $VMs -Afresh) {
        if ($vm.State -in 'Off', 'Saved') {
            Invoke-OnVMs $Cmdlet $vm 'Move the VM' 'VmMove' @{ to = $Node }
        } else {
            Invoke-OnVMs $Cmdlet $vm 'Migrate the VM' $Call @{ to = $Node } -Long -Key 'vm'
        }
    }
}

function Move-VM {
    <# .SYNOPSIS
    Moves VMs to another node of the cluster, live if they run. #>
    [CmdletBinding(SupportsShouldProcess, PositionalBinding = $false)]
    param(
        [Parameter(Mandatory, Position = 0, ValueFromPipeline)][Alias('VM', 'VMName')][object[]]$Name,
        [Parameter(Mandatory, Position = 1)][string]$DestinationHost,
        [string[]]$ComputerName
    )
    process {
        Move-ToNode $PSCmdlet $Name $DestinationHost.Split('.')[0]
    }
}

function Move-VMStorage {
    <# .SYNOPSIS
    Moves the files of VMs to another volume, while they run. #>
    [CmdletBinding(SupportsShouldProcess, PositionalBinding = $false)]
    param(
        [Parameter(Mandatory, Position = 0, ValueFromPipeline)][Alias('VM', 'VMName')][object[]]$Name,
        [Parameter(Mandatory, Position = 1)][string]$DestinationStoragePath,
        [string[]]$ComputerName
    )
    process {
        Invoke-OnVMs $PSCmdlet $Name 'Move the storage' 'VmMoveStorage' @{ to = Get-VolumeName $DestinationStoragePath } -Long
    }
}
