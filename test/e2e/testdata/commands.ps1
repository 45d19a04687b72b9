# Uses the module as scripts for Hyper-V do. dc1 and sql1 run on s1, and sql2 on s2.
$ErrorActionPreference = 'Stop'
$failed = 0
function Check([string]$Want, [scriptblock]$Commands) {
    try { $got = @(& $Commands 6>&1) -join ',' } catch { $got = "error $($_.CategoryInfo.Category): $_" }
    if ($got -notlike $Want) { $script:failed++; "line $($MyInvocation.ScriptLineNumber): got '$got', want '$Want'" }
}

Import-Module Quorate
Check 'dc1,sql1,sql2' { (Get-QVM).Name }
Check '' { Get-Command Get-VM, Invoke-QCall -ListImported -ErrorAction Ignore }
Import-Module Quorate.psm1
Check '' { Get-Command -Module Quorate | Where-Object { (Get-Help $_.Name).Synopsis -notlike '*.' } }

Check '*Name*State*sql1*Running*' { Get-VM sql1 | Out-String }
Check 'sql1,sql2' { (Get-VM SQL* | Where-Object State -eq Running).Name }
Check 'dc1,sql1' { (Get-VM -ComputerName s1.example.com).Name }
Check 'True,64,s2,s2' { $vm = Get-VM sql2; $vm.Uptime -gt [TimeSpan]::Zero; $vm.MemoryAssigned / 1MB; $vm.OwnerNode.Name; "$($vm.OwnerNode)" }
Check 'error ObjectNotFound*' { Get-VM none }
Check '' { Get-VM none -ErrorAction SilentlyContinue }
Check 'dc1,1' { (Get-VM none, dc1 -ErrorAction SilentlyContinue -ErrorVariable errors).Name; $errors.Count }
Check '16' { (Get-VM dc1 | Get-VMHardDiskDrive | Get-VHD).Size / 1MB }
Check '16,16' { (Get-VHD -Path (Get-VM dc1).HardDrives[0].Path).Size / 1MB; (Get-VHD -VMId (Get-VM dc1).VMId).Size / 1MB }
Check '16' { (Get-VM dc1 | Select-Object VMId | Get-VHD).Size / 1MB }
Check 'br0,0,True' { $vm = Get-VM dc1; $vm.NetworkAdapters.SwitchName; $vm.NetworkAdapters.VlanId; $vm.CPUUsage -is [int] }
Check '64,1' { (Get-VMMemory dc1).Startup / 1MB; (Get-VM dc1 | Get-VMProcessor).Count }
Check 'Up,Up' { (Get-Cluster | Get-ClusterNode).State }
Check 'sql2' { (Get-ClusterNode s2 | Get-ClusterGroup | Where-Object GroupType -eq VirtualMachine | Get-VM).Name }
Check 'dc1,sql1' { (Get-VM -ComputerName (Get-ClusterNode s1)).Name }
Check 'Online,True' { $volume = Get-ClusterSharedVolume; $volume.State; $volume.SharedVolumeInfo.Partition.FreeSpace -gt 0 }
Check 'Direct,Direct' { (Get-ClusterSharedVolumeState).StateInfo }
Check '*dc1*Virtual Machine dc1*' { (Get-ClusterGroup).Name; (Get-ClusterResource).Name }
Check 'Virtual Machine dc1' { (Get-ClusterGroup dc1 | Get-ClusterResource).Name }
Check 'True' { (Get-VMHost s1).MemoryCapacity -gt 1GB }
Check '*Up*' { (Get-ClusterNetwork).State }
Check '*disk*' { (Get-ClusterQuorum).QuorumType }
Check 'lan' { (Get-VMSwitch lan).Name }
Check '*group-added*' { (Get-ClusterEvent).Kind }
Check '' { Get-VMReplication }
Check 'error*The connected cluster is*' { Get-ClusterNode -Cluster other }

Check 'What if: Stop the VM "dc1".*,Running' { Stop-VM dc1 -TurnOff -WhatIf; (Get-VM dc1).State }
Check 'What if*,Running' { $WhatIfPreference = $true; Stop-VM dc1 -TurnOff; (Get-VM dc1).State }
Check 'error*-Name is empty*' { Stop-ClusterGroup '' -WhatIf }
Check 'error*-Name is empty*' { Suspend-ClusterNode '' -Drain -WhatIf }
Check 'error*-ComputerName is empty*' { Get-VM -ComputerName $null }
Check 'error*-Tag is empty*' { Get-VM -Tag '' }
Check 'error*AsJob*' { Start-VM dc1 -AsJob }
Check 'Paused,Running' { (Suspend-VM dc1 -Passthru).State; (Resume-VM dc1 -Passthru).State }
Check 'Saved,Running,Running' { (Save-VM dc1 -Passthru).State; (Start-VM dc1 -Passthru).State; (Restart-VM dc1 -Force -Passthru).State }
Check 's2,s2' { 1..2 | ForEach-Object { (Move-ClusterVirtualMachineRole dc1 -Node s2).OwnerNode.Name } }
Check 's1' { (Move-ClusterVirtualMachineRole -Name dc1 -Node s1 -MigrationType Quick).OwnerNode.Name }
Check 's2' { (Move-ClusterSharedVolume Volume1 s2).OwnerNode.Name }
Check 's2,s1' { Set-ClusterOwnerNode -Group dc1 -Owners s2, s1; (Get-ClusterOwnerNode -Group dc1).OwnerNodes.Name }

Check 'Off,2,True' { $vm = New-VM app 64MB -Generation 2 -NewVHDSizeBytes 16MB -SwitchName lan; $vm.State; $vm.Generation; $vm.IsClustered }
Check '128,2,=note' {
    Set-VMMemory app -StartupBytes 128MB -DynamicMemoryEnabled $false; Set-VMProcessor app -Count 2; Set-VM app -Notes '=note'
    $vm = Get-VM app; $vm.MemoryStartup / 1MB; $vm.ProcessorCount; $vm.Notes
}
Check 'error*' { Set-VMMemory app -StartupBytes 128MB -DynamicMemoryEnabled $true }
Check '16,64' {
    Add-VMHardDiskDrive app -SizeBytes 32MB; (Get-VMHardDiskDrive app)[1] | Resize-VHD -SizeBytes 64MB
    Get-VMHardDiskDrive app | Get-VHD | ForEach-Object { $_.Size / 1MB }
}
Check '1' { (Get-VMHardDiskDrive app)[1] | Remove-VMHardDiskDrive; @(Get-VMHardDiskDrive app).Count }
Check '*00155D010203' { Add-VMNetworkAdapter app -SwitchName lan -StaticMacAddress 00155D010203; (Get-VMNetworkAdapter app).MacAddress }
Check 'False,True' {
    (Get-VMNetworkAdapter app)[1] | Remove-VMNetworkAdapter
    Disconnect-VMNetworkAdapter app; (Get-VMNetworkAdapter app).Connected
    Connect-VMNetworkAdapter app -SwitchName lan; (Get-VMNetworkAdapter app).Connected
}
Check 'Untagged' { Set-VMNetworkAdapterVlan -VMName app -Untagged; (Get-VMNetworkAdapterVlan -VMName app).OperationMode }
Check 'None' { (Get-VMDvdDrive app).DvdMediaType }
Check 'one' { (Checkpoint-VM app -SnapshotName one -Passthru).Name }
Check 'two' { Rename-VMSnapshot -VMName app -Name one -NewName two; (Get-VMCheckpoint app).Name }
Check '' { Get-VMSnapshot app | Restore-VMSnapshot -Confirm:$false; Get-VMSnapshot app | Remove-VMSnapshot; Get-VMSnapshot app }
Check 'True,sql1' { [bool](Backup-VM sql1 -Passthru).LastBackup; (Get-VMBackup sql1).VMName }
Check 'Online,Off' { (Start-ClusterGroup app).State; (Stop-VM app -TurnOff -Force -Passthru).State }
Check 'error*-IncludeDisks*' { Remove-VM app -Force }
Check '' { Rename-VM app old; Remove-VM old -IncludeDisks -Force; Get-VM app*, old* }

Set-Content lacking.ps1 'Get-VM | Measure-VM; Start-VM x -AsJob; (Get-VM).MemoryDemand; Get-VM -Name x'
Check 'the command Measure-VM,the parameter -AsJob of Start-VM,the property MemoryDemand' { (Test-ClusterScript lacking.ps1).Lacks }
Check 'error AuthenticationError*' { Connect-Cluster $env:QUORATE_CLUSTER -Token wrong -CertificateFile quorate.pem }
Check 'error ConnectionError*' { Connect-Cluster $env:QUORATE_CLUSTER -Token $env:QUORATE_TOKEN }
exit $failed
