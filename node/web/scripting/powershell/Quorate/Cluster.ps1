function Get-Word([hashtable]$Words, [string]$State, [string]$Otherwise) { if ($Words[$State]) { $Words[$State] } else { $Otherwise } }

function Resolve-Node($Cmdlet, [object[]]$Names, [object]$Cluster) {
    $status = Get-Status $Cluster
    $Names = $Names | Where-Object { $_.PSTypeNames -notcontains 'Quorate.Cluster' }
    foreach ($node in Select-Named $Cmdlet $status.nodes $Names 'node') {
        $states = @{ up = 'Up'; unmonitored = 'Up'; draining = 'Paused'; drained = 'Paused' }
        [pscustomobject]@{
            PSTypeName = 'Quorate.ClusterNode'; Name = $node.name; NodeName = $node.name; Id = $node.id; Cluster = $status.cluster.name
            State = Get-Word $states $node.state 'Down'; StatusInformation = $node.state; DynamicWeight = [int][bool]$node.vote
            DrainStatus = Get-Word @{ draining = 'InProgress'; drained = 'Completed' } $node.drain.state 'NotInitiated'
        }
    }
}

function Resolve-Group($Cmdlet, [object[]]$Names, [object]$Cluster) {
    $status = Get-Status $Cluster
    $groups, $nodes = $status.groups, @($Names | Where-Object { $_.PSTypeNames -contains 'Quorate.ClusterNode' })
    if ($nodes) { $groups = $groups | Where-Object owner -in $nodes.Name }
    $Names = $Names | Where-Object { $null -ne $_ -and $_.PSTypeNames[0] -notin 'Quorate.ClusterNode', 'Quorate.Cluster' }
    foreach ($group in Select-Named $Cmdlet $groups $Names 'group') {
        $states = @{ online = 'Online'; paused = 'Online'; offline = 'Offline'; saved = 'Offline'; failed = 'Failed' }
        [pscustomobject]@{
            PSTypeName = 'Quorate.ClusterGroup'; Name = $group.name; OwnerNode = Get-Owner $group.owner; Cluster = $status.cluster.name
            State = Get-Word $states $group.state 'Pending'; IsCoreGroup = $group.type -eq 'cluster'
            GroupType = Get-Word @{ vm = 'VirtualMachine'; cluster = 'Cluster' } $group.type 'GenericService'
            Priority = @{ high = 3000; low = 1000; 'no-auto-start' = 0; medium = 2000; '' = 2000 }[[string]$group.policy.priority]
            Listed = $group
        }
    }
}

function Resolve-Volume($Cmdlet, [object[]]$Names, [object]$Cluster) {
    Select-Named $Cmdlet (Get-Status $Cluster).volumes ($Names | Where-Object { $_.PSTypeNames -notcontains 'Quorate.Cluster' }) 'volume'
}

function Invoke-OnGroups($Cmdlet, [object[]]$Names, [object]$Cluster, [string]$Action, [string]$Call, [hashtable]$Body) {
    foreach ($group in Resolve-Group $Cmdlet $Names $Cluster) {
        $isDone = Invoke-Change $Cmdlet $group.Name $Action "ClusterService/$Call" ($Body + @{ name = $group.Name }) -Long
        if ($isDone -and $Call -ne 'VmRemove') { Resolve-Group $Cmdlet $group.Name }
    }
}

function Get-Cluster {
    <# .SYNOPSIS
    Returns the connected cluster. #>
    [CmdletBinding(PositionalBinding = $false)]
    param(
        [Parameter(Position = 0)][string]$Name
    )
    process {
        $cluster = (Get-Status $Name).cluster
        [pscustomobject]@{ PSTypeName = 'Quorate.Cluster'; Name = $cluster.name; Id = $cluster.id; Address = $cluster.address }
    }
}

function Get-ClusterNode {
    <# .SYNOPSIS
    Returns the nodes. #>
    [CmdletBinding(PositionalBinding = $false)]
    param(
        [Parameter(Position = 0, ValueFromPipeline)][Alias('InputObject')][object[]]$Name,
        [object]$Cluster
    )
    process {
        Resolve-Node $PSCmdlet $Name $Cluster
    }
}

function Get-VMHost {
    <# .SYNOPSIS
    Returns the memory and the processors of nodes. #>
    [CmdletBinding(PositionalBinding = $false)]
    param(
        [Parameter(Position = 0, ValueFromPipeline)][object[]]$ComputerName
    )
    process {
        foreach ($node in Select-Named $PSCmdlet (Get-Status).nodes $ComputerName 'node') {
            [pscustomobject]@{
                Name = $node.name; ComputerName = $node.name; LogicalProcessorCount = [int]$node.cpus
                MemoryCapacity = [long]$node.memoryMib * 1MB
            }
        }
    }
}

function Suspend-ClusterNode {
    <# .SYNOPSIS
    Drains a node. A node is never paused with its VMs on it, so -Drain is required.
    .EXAMPLE
    Suspend-ClusterNode s1 -Drain -Wait #>
    [CmdletBinding(SupportsShouldProcess, PositionalBinding = $false)]
    param(
        [Parameter(Mandatory, Position = 0, ValueFromPipeline)][Alias('InputObject')][object[]]$Name,
        [object]$Cluster,
        [switch]$Drain,
        [switch]$Wait,
        [switch]$ForceDrain
    )
    process {
        if (-not $Drain) { throw (New-Failure 'A node cannot be paused without a drain: add -Drain.') }
        foreach ($node in Resolve-Node $PSCmdlet $Name $Cluster) {
            $body = @{ node = $node.Name; wait = [bool]$Wait; force = if ($ForceDrain) { 'stop' } else { '' } }
            if (Invoke-Change $PSCmdlet $node.Name 'Drain the node' 'ClusterService/NodeDrain' $body -Long) {
                Resolve-Node $PSCmdlet $node.Name
            }
        }
    }
}

function Resume-ClusterNode {
    <# .SYNOPSIS
    Returns a node to service. With -Failback Immediate, it waits until its VMs are back. #>
    [CmdletBinding(SupportsShouldProcess, PositionalBinding = $false)]
    param(
        [Parameter(Mandatory, Position = 0, ValueFromPipeline)][Alias('InputObject')][object[]]$Name,
        [Parameter(Position = 1)][ValidateSet('NoFailback', 'Immediate')][string]$Failback = 'NoFailback',
        [object]$Cluster
    )
    process {
        foreach ($node in Resolve-Node $PSCmdlet $Name $Cluster) {
            $body = @{ node = $node.Name; failback = $Failback -eq 'Immediate'; wait = $true }
            if (Invoke-Change $PSCmdlet $node.Name 'Resume the node' 'ClusterService/NodeResume' $body -Long) {
                Resolve-Node $PSCmdlet $node.Name
            }
        }
    }
}

function Get-ClusterGroup {
    <# .SYNOPSIS
    Returns the highly available VMs and the groups of services, or those of the nodes in the pipeline. #>
    [CmdletBinding(PositionalBinding = $false)]
    param(
        [Parameter(Position = 0, ValueFromPipeline)][Alias('InputObject')][object[]]$Name,
        [object]$Cluster
    )
    process {
        Resolve-Group $PSCmdlet $Name $Cluster
    }
}

function Start-ClusterGroup {
    <# .SYNOPSIS
    Starts VMs or groups of services. #>
    [CmdletBinding(SupportsShouldProcess, PositionalBinding = $false)]
    param(
        [Parameter(Mandatory, Position = 0, ValueFromPipeline)][Alias('InputObject')][object[]]$Name,
        [object]$Cluster
    )
    process {
        Invoke-OnGroups $PSCmdlet $Name $Cluster 'Start' 'VmStart' @{ wait = $true }
    }
}

function Stop-ClusterGroup {
    <# .SYNOPSIS
    Shuts VMs down, or stops groups of services. #>
    [CmdletBinding(SupportsShouldProcess, PositionalBinding = $false)]
    param(
        [Parameter(Mandatory, Position = 0, ValueFromPipeline)][Alias('InputObject')][object[]]$Name,
        [object]$Cluster
    )
    process {
        Invoke-OnGroups $PSCmdlet $Name $Cluster 'Stop' 'VmStop' @{ wait = $true }
    }
}

function Remove-ClusterGroup {
    <# .SYNOPSIS
    Takes VMs that are off out of the cluster. Their files stay. #>
    [CmdletBinding(SupportsShouldProcess, ConfirmImpact = 'High', PositionalBinding = $false)]
    param(
        [Parameter(Mandatory, Position = 0, ValueFromPipeline)][Alias('InputObject')][object[]]$Name,
        [object]$Cluster,
        [switch]$RemoveResources,
        [switch]$Force
    )
    process {
        Invoke-OnGroups $PSCmdlet $Name $Cluster 'Remove from the cluster' 'VmRemove' @{}
    }
}

function Move-ClusterGroup {
    <# .SYNOPSIS
    Moves VMs, live if they run, or groups of services. Without -Node, the cluster chooses. #>
    [CmdletBinding(SupportsShouldProcess, PositionalBinding = $false)]
    param(
        [Parameter(Mandatory, Position = 0, ValueFromPipeline)][Alias('InputObject')][object[]]$Name,
        [Parameter(Position = 1)][object]$Node,
        [object]$Cluster
    )
    process {
        foreach ($group in Resolve-Group $PSCmdlet $Name $Cluster) {
            if ($group.GroupType -ne 'VirtualMachine') {
                Invoke-OnGroups $PSCmdlet $group.Name $null 'Move the group' 'GroupMove' @{ to = [string](Get-Name $Node) }
                continue
            }
            Move-ToNode $PSCmdlet $group.Name (Get-Name $Node)
            Resolve-Group $PSCmdlet $group.Name
        }
    }
}

function Move-ClusterVirtualMachineRole {
    <# .SYNOPSIS
    Migrates VMs, and waits for the end. Without -Node, the cluster chooses. #>
    [CmdletBinding(SupportsShouldProcess, PositionalBinding = $false)]
    param(
        [Parameter(Mandatory, Position = 0, ValueFromPipeline)][Alias('InputObject')][object[]]$Name,
        [Parameter(Position = 1)][object]$Node,
        [ValidateSet('Live', 'Quick')][string]$MigrationType = 'Live',
        [object]$Cluster
    )
    process {
        foreach ($group in Resolve-Group $PSCmdlet $Name $Cluster) {
            Move-ToNode $PSCmdlet $group.Name (Get-Name $Node) "$(@{ Live = 'Live'; Quick = 'Quick' }[$MigrationType])Migrate"
            Resolve-Group $PSCmdlet $group.Name
        }
    }
}

function Add-ClusterVirtualMachineRole {
    <# .SYNOPSIS
    Makes VMs highly available. It succeeds for those that are. #>
    [CmdletBinding(SupportsShouldProcess, PositionalBinding = $false)]
    param(
        [Parameter(Mandatory, Position = 0, ValueFromPipeline)][Alias('VM', 'VirtualMachine')][object[]]$VMName,
        [object]$Cluster
    )
    process {
        $null = Get-Status $Cluster
        foreach ($vm in Resolve-VM $PSCmdlet $VMName) {
            $body = @{ name = $vm.Name; place = if ($vm.ComputerName) { @{ node = $vm.ComputerName } } else { @{ best = $true } } }
            if (Invoke-Change $PSCmdlet $vm.Name 'Make highly available' 'ClusterService/VmAdd' $body) { Resolve-Group $PSCmdlet $vm.Name }
        }
    }
}

function Get-ClusterResource {
    <# .SYNOPSIS
    Returns one resource for each VM, and those of the groups of services. #>
    [CmdletBinding(PositionalBinding = $false)]
    param(
        [Parameter(Position = 0)][string[]]$Name,
        [Parameter(ValueFromPipeline)][object[]]$InputObject,
        [object]$Cluster
    )
    process {
        $all = foreach ($group in Resolve-Group $PSCmdlet $InputObject $Cluster) {
            $resources = $group.Listed.resources
            if ($group.GroupType -eq 'VirtualMachine') {
                $resources = @{ name = "Virtual Machine $($group.Name)"; type = 'Virtual Machine' }
            }
            foreach ($resource in $resources) {
                [pscustomobject]@{
                    PSTypeName = 'Quorate.ClusterResource'; Name = $resource.name; ResourceType = $resource.type
                    OwnerNode = $group.OwnerNode
                    State = if ($resource.state) { $resource.state } else { $group.State }; OwnerGroup = Get-Owner $group.Name
                }
            }
        }
        Select-Named $PSCmdlet $all $Name 'resource'
    }
}

function Get-ClusterOwnerNode {
    <# .SYNOPSIS
    Returns the preferred owners of groups. #>
    [CmdletBinding(PositionalBinding = $false)]
    param(
        [Parameter(Mandatory, ValueFromPipeline)][Alias('InputObject')][object[]]$Group,
        [object]$Cluster
    )
    process {
        foreach ($one in Resolve-Group $PSCmdlet $Group $Cluster) {
            $nodes = @($one.Listed.policy.preferred | Where-Object { $_ } | ForEach-Object { Get-Owner $_ })
            [pscustomobject]@{ ClusterObject = $one.Name; OwnerNodes = $nodes }
        }
    }
}

function Set-ClusterOwnerNode {
    <# .SYNOPSIS
    Sets the preferred owners of groups. #>
    [CmdletBinding(SupportsShouldProcess, PositionalBinding = $false)]
    param(
        [Parameter(Mandatory, ValueFromPipeline)][Alias('InputObject')][object[]]$Group,
        [Parameter(Mandatory, Position = 0)][AllowEmptyString()][AllowEmptyCollection()][string[]]$Owners,
        [object]$Cluster
    )
    process {
        $preferred = @{ names = @($Owners | Where-Object { $_ }) }
        $null = Invoke-OnGroups $PSCmdlet $Group $Cluster 'Set the preferred owners' 'GroupSet' @{ preferred = $preferred }
    }
}

function Get-ClusterSharedVolume {
    <# .SYNOPSIS
    Returns the volumes. Their sizes are in SharedVolumeInfo.Partition. #>
    [CmdletBinding(PositionalBinding = $false)]
    param(
        [Parameter(Position = 0, ValueFromPipeline)][Alias('InputObject')][object[]]$Name,
        [object]$Cluster
    )
    process {
        foreach ($volume in Resolve-Volume $PSCmdlet $Name $Cluster) {
            $size, $used = [long]$volume.size, [long]$volume.used
            $partition = [pscustomobject]@{
                Name = $volume.path; Size = $size; UsedSpace = $used; FreeSpace = $size - $used
                PercentFree = 100 * ($size - $used) / [Math]::Max(1.0, $size)
            }
            [pscustomobject]@{
                PSTypeName = 'Quorate.ClusterSharedVolume'; Name = $volume.name
                OwnerNode = Get-Owner "$($volume.coordinator)$($volume.localNode)"
                State = Get-Word @{ online = 'Online'; paused = 'Pending' } $volume.state 'Offline'
                SharedVolumeInfo = @([pscustomobject]@{
                        FriendlyVolumeName = $volume.path; Partition = $partition; MaintenanceMode = [bool]$volume.maintenance
                        RedirectedAccess = $volume.on.state -contains 'redirected'
                    })
            }
        }
    }
}

function Get-ClusterSharedVolumeState {
    <# .SYNOPSIS
    Returns how each node reaches each volume. #>
    [CmdletBinding(PositionalBinding = $false)]
    param(
        [Parameter(Position = 0, ValueFromPipeline)][Alias('InputObject')][object[]]$Name,
        [object]$Cluster
    )
    process {
        foreach ($volume in Resolve-Volume $PSCmdlet $Name $Cluster) {
            foreach ($on in $volume.on) {
                $state = Get-Word @{ direct = 'Direct'; redirected = 'BlockRedirected'; paused = 'Paused' } $on.state 'Unavailable'
                [pscustomobject]@{ Name = $volume.name; VolumeFriendlyName = $volume.name; Node = $on.node; StateInfo = $state }
            }
        }
    }
}

function Move-ClusterSharedVolume {
    <# .SYNOPSIS
    Gives volumes another coordinator. #>
    [CmdletBinding(SupportsShouldProcess, PositionalBinding = $false)]
    param(
        [Parameter(Mandatory, Position = 0, ValueFromPipeline)][Alias('InputObject')][object[]]$Name,
        [Parameter(Position = 1)][object]$Node,
        [object]$Cluster
    )
    process {
        foreach ($volume in Resolve-Volume $PSCmdlet $Name $Cluster) {
            $body = @{ volume = $volume.name; to = [string](Get-Name $Node) }
            if (Invoke-Change $PSCmdlet $volume.name 'Move the coordinator' 'ClusterService/CsvMove' $body -Long) {
                Get-ClusterSharedVolume $volume.name
            }
        }
    }
}

function Get-ClusterNetwork {
    <# .SYNOPSIS
    Returns the networks between the nodes. #>
    [CmdletBinding(PositionalBinding = $false)]
    param(
        [Parameter(Position = 0)][string[]]$Name,
        [object]$Cluster
    )
    process {
        foreach ($network in Select-Named $PSCmdlet (Get-Status $Cluster).networks $Name 'network') {
            [pscustomobject]@{
                Name = $network.name; State = Get-Word @{ up = 'Up'; down = 'Down' } $network.state 'Partitioned'
                Metric = [int]$network.metric
                Role = $network.role; Address = $network.subnet.Split('/')[0]
            }
        }
    }
}

function Get-ClusterQuorum {
    <# .SYNOPSIS
    Returns the mode of the quorum, and its witness. #>
    [CmdletBinding(PositionalBinding = $false)]
    param(
        [Parameter(Position = 0, ValueFromPipeline)][object]$Cluster
    )
    process {
        $status = Get-Status $Cluster
        $witness = $status.quorum.witness
        [pscustomobject]@{
            Cluster = $status.cluster.name; QuorumType = $status.quorum.mode; QuorumResource = Get-Owner "$($witness.disk)$($witness.share)"
        }
    }
}

function Test-Cluster {
    <# .SYNOPSIS
    Validates the cluster, and returns one object for each test. A failed test is an error too. #>
    [CmdletBinding(PositionalBinding = $false)]
    param(
        [Parameter(Position = 0)][string[]]$Node,
        [object]$Cluster
    )
    process {
        $null = Get-Status $Cluster
        foreach ($check in (Invoke-Call 'ClusterService/Validate' @{ nodes = @($Node | Where-Object { $_ }) }).report.checks) {
            [pscustomobject]@{
                Category = $check.category; Name = $check.name; Subject = $check.subject; Result = $check.result; Text = $check.text
            }
            if ($check.result -eq 'failed') { Write-Failure $PSCmdlet (New-Failure "$($check.name): $($check.text)" 'aborted') }
        }
    }
}

function Invoke-CauRun {
    <# .SYNOPSIS
    Installs the nodes' updates, one node after the other, and waits for the end. The token must be allowed to install updates. #>
    [CmdletBinding(SupportsShouldProcess, ConfirmImpact = 'High', PositionalBinding = $false)]
    param(
        [Parameter(Position = 0)][string]$ClusterName,
        [switch]$Force
    )
    process {
        $name = (Get-Status $ClusterName).cluster.name
        if (-not (Invoke-Change $PSCmdlet $name 'Install the updates' 'ClusterService/UpdateRun' @{ packages = $true })) { return }
        do {
            Start-Sleep -Seconds 5
            $update = Read-Call 'ClusterService/UpdateShow'
        } while (-not $update.endedMs -and $update.state -ne 'stopped')
        if ($update.state -ne 'done') { Write-Failure $PSCmdlet (New-Failure "The update is $($update.state): $($update.why)" 'aborted') }
    }
}
