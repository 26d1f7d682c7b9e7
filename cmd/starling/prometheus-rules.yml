# Alerting rules for a Prometheus that scrapes Starling nodes.
#
# Scrape at least one operator's node or base station: the rules about the swarm need a node that
# monitors all members. The rules about a robot use the robot's own metrics if it is scraped, and
# the monitoring node's metrics otherwise.
groups:
  - name: starling-swarm
    rules:
      # The nodes that monitor all members, labelled with their swarm.
      - record: starling:watcher
        expr: max by (job, instance, swarm) (starling_node_info and on (job, instance) starling_member_up)

      - alert: StarlingNotWatched
        expr: absent(starling:watcher)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Prometheus scrapes no operator's node or base station, so the swarm is not monitored.
          next: "Set prometheus: true on a base station or an operator's node, and scrape that node."

      - alert: StarlingRobotSilent
        expr: min by (swarm, member) (starling_member_silent{role!="operator"} * on (job, instance) group_left (swarm) starling:watcher) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} has been unreachable for 10 minutes, and did not announce a shutdown."
          next: "Find the machine. If it is permanently lost, run: starling node revoke {{ $labels.member }}"

      - alert: StarlingQuorumInDanger
        expr: |
          max by (swarm) (
            (starling_deciding_on == starling_deciding_needed < starling_deciding_seats unless on (job, instance) starling_intermittent_power == 1)
            * on (job, instance) group_left (swarm) starling:watcher)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} voters are online. One more failure would lose the quorum."
          next: Switch on a voter. starling status lists the offline voters.

      # Does not fire if no other member is online. In that case, either all robots are shut down
      # or StarlingRobotSilent fires. With intermittent power, it fires only if the node warns.
      - alert: StarlingQuorumLost
        expr: |
          max by (swarm) (
            (starling_deciding_on < starling_deciding_needed and on (job, instance) starling_members{state="alive"} > 1
              unless on (job, instance) (starling_intermittent_power == 1 unless on (job, instance) starling_warning{code="no_quorum"}))
            * on (job, instance) group_left (swarm) starling:watcher)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Only {{ $value }} voters are online, so no rollout can start or advance."
          next: "Switch on a voter, or choose voters that are online: starling voters set laptop"

      - alert: StarlingRolloutHeld
        expr: max by (swarm, component) (starling_rollout_held * on (job, instance) group_left (swarm) starling:watcher) == 1
        labels: {severity: warning}
        annotations:
          summary: The rollout of {{ $labels.component }} is held.
          next: starling rollout explain

      - alert: StarlingUpdatesFrozen
        expr: max by (swarm) (starling_updates_frozen * on (job, instance) group_left (swarm) starling_node_info) == 1
        labels: {severity: info}
        annotations:
          summary: Updates are frozen.
          next: "When it is safe, run: starling freeze --clear"

      - alert: StarlingTrustAges
        expr: max by (swarm, code) (starling_warning{code=~"trust_expires|trust_expired"} * on (job, instance) group_left (swarm) starling:watcher)
        labels: {severity: warning}
        annotations:
          summary: The trust metadata expires soon, or has expired.
          next: "On the operator's laptop, run: starling key renew"

      # The monitoring node's alerts about robots that are not scraped, and about misbehaving members.
      - alert: StarlingMemberAlert
        expr: |
          max by (swarm, rule, member, name) (starling_alert{rule="lies"} * on (job, instance) group_left (swarm) starling:watcher)
          or (max by (swarm, rule, member, name) (starling_alert{rule=~"battery|disk|threshold"} * on (job, instance) group_left (swarm) starling:watcher)
              unless on (swarm, member) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: The alert {{ $labels.rule }} is firing{{ with $labels.member }} for {{ . }}{{ end }}.
          next: starling alerts

  - name: starling-machines
    rules:
      # Values that are less than 15 minutes old, labelled with the member's name.
      - record: starling:measured
        expr: (starling_measured and starling_measured_age_seconds < 900) * on (job, instance) group_left (swarm, member) starling_node_info

      - alert: StarlingBatteryLow
        expr: starling:measured{metric="battery_percent"} < 15
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The battery of {{ $labels.member }} is at {{ $value | printf "%.0f" }}%.
          next: Charge the robot.

      - alert: StarlingDiskFull
        expr: starling:measured{metric="disk_percent"} > 95
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.member }} is {{ $value | printf "%.0f" }}% full.
          next: Free disk space on that machine. starling store gc may help.

      - alert: StarlingThresholdBreached
        expr: starling_threshold_breached * on (job, instance) group_left (swarm, member) starling_node_info
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} breaches its threshold {{ $labels.threshold }}."
          next: starling metrics {{ $labels.member }}

      - alert: StarlingAlertsDoNotGetOut
        expr: starling_warning{code="alerts_unsent"} * on (job, instance) group_left (swarm, member) starling_node_info
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The alerts of {{ $labels.member }} cannot be delivered through its command or webhook.
          next: "On that machine, run: starling alerts test"

  # Generated from the list of conditions. The node has already applied each delay.
  - name: starling-conditions
    rules:
      - alert: StarlingBadConfig
        expr: max by (swarm, member, name) (starling_condition{code="bad_config"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}The configuration file has an error. The node ignores it or uses the last valid file."
          next: "Correct the file until starlingd --check passes, then restart the node."
      - alert: StarlingRevoked
        expr: max by (swarm, member, name) (starling_condition{code="revoked"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}This machine was revoked."
          next: "Join again with a new invite."
      - alert: StarlingRejectedByMembers
        expr: max by (swarm, member, name) (starling_condition{code="turned_away"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}Other members reject this machine, probably because it was revoked."
          next: "Join again with a new invite."
      - alert: StarlingRobotFrozen
        expr: max by (swarm, member, name) (starling_condition{code="robot_frozen"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A robot enforces a freeze that this node does not have, for example because its signer's key was removed."
          next: "When it is safe, run starling freeze --clear."
      - alert: StarlingPortTaken
        expr: max by (swarm, member, name) (starling_condition{code="port_taken"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}Another program uses one of the node's ports."
          next: "Stop that program, then restart the node."
      - alert: StarlingOperatorKey
        expr: max by (swarm, member, name) (starling_condition{code="operator_key"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}The swarm does not accept this node's operator key."
          next: "starling key ls shows the reason and the next command."
      - alert: StarlingNoLeader
        expr: max by (swarm, member, name) (starling_condition{code="no_leader"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A quorum is online but has elected no leader for a minute."
          next: "Let the voters connect to each other: turn off client isolation and open the control port."
      - alert: StarlingMergeUnsigned
        expr: max by (swarm, member, name) (starling_condition{code="merge_unsigned"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}Owners have changed the trust metadata while they were apart, and neither version has all changes."
          next: "An owner runs starling key merge."
      - alert: StarlingMergePending
        expr: max by (swarm, member, name) (starling_condition{code="merge_pending"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}Changes that operators have made while they were apart are waiting for an operator's node, or for a quorum."
          next: "Run starling agent on an operator's laptop."
      - alert: StarlingTrustRejected
        expr: max by (swarm, member, name) (starling_condition{code="trust_rejected"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A member keeps other trust metadata than the swarm, usually because it runs an older version."
          next: "Install the current Starling package on that member."
      - alert: StarlingDecisionsDiscarded
        expr: max by (swarm, member, name) (starling_condition{code="decisions_discarded"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A rollout, a rollback or another decision was lost, because an operator acted without knowing of it."
          next: "starling status names the robots, and the command that repeats the decision."
      - alert: StarlingRollbackUnrecorded
        expr: max by (swarm, member, name) (starling_condition{code="rollback_unrecorded"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A rollback was signed without a quorum. Robots follow it, but the voters have not recorded it yet."
          next: "Switch on a voter. If the warning stays although there is a quorum, run starling rollback again."
      - alert: StarlingSecretsUnsealed
        expr: max by (swarm, member, name) (starling_condition{code="secrets_unsealed"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A robot lacks secrets, because it joined or got other labels after they were sealed."
          next: "Run starling config apply on the operator's laptop."
      - alert: StarlingRolloutStalled
        expr: max by (swarm, member, name) (starling_condition{code="rollout_stands"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A rollout has made no progress for 10 minutes beyond its soak time, or has waited a week for update windows."
          next: "starling rollout explain shows what the rollout is waiting for."
      - alert: StarlingRobotsPending
        expr: max by (swarm, member, name) (starling_condition{code="rollout_missing"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}Online robots have not updated although the rollout has completed."
          next: "starling rollout explain ROBOT shows the reason."
      - alert: StarlingBothReleasesFail
        expr: max by (swarm, member, name) (starling_condition{code="both_fail"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A robot rolled back, and the previous release fails there too. The cause is probably on the robot."
          next: "Read starling logs ROBOT, repair the robot, then run starling node retry ROBOT."
      - alert: StarlingProgramDown
        expr: max by (swarm, member, name) (starling_condition{code="program_down"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A program has exited or cannot be started. A program that was stopped manually does not count."
          next: "Read starling logs ROBOT. Repair the robot, or roll the release back."
      - alert: StarlingProgramCrashLooping
        expr: max by (swarm, member, name) (starling_condition{code="keeps_ending"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A program is crash-looping."
          next: "Read starling logs ROBOT. Repair the robot, or roll the release back."
      - alert: StarlingProgramUnhealthy
        expr: max by (swarm, member, name) (starling_condition{code="ill"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A program is running but keeps failing its health probes."
          next: "If it hangs, run starling program restart ROBOT. Otherwise read starling logs ROBOT, and repair the robot or roll the release back."
      - alert: StarlingActiveReleaseRolledBack
        expr: max by (swarm, member, name) (starling_condition{code="failed_active"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}The active release failed on a robot, which rolled back by itself."
          next: "Read starling logs ROBOT. Repair the robot and run starling node retry ROBOT, or ship a fix."
      - alert: StarlingRobotRolledBack
        expr: max by (swarm, member, name) (starling_condition{code="robot_rolled_back"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A release that is rolling out, or was shipped to selected robots, failed on a robot, which rolled back by itself."
          next: "Read starling logs ROBOT. Repair the robot and run starling node retry ROBOT, or ship a fix."
      - alert: StarlingRolloutRolledBack
        expr: max by (swarm, member, name) (starling_condition{code="rollout_rolled_back"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A rollout was rolled back automatically after a failed check. The condition ends with the component's next rollout, or after 24 hours."
          next: "Read starling rollout show ID and the logs of the failed robots, then ship a fix."
      - alert: StarlingReleaseBlocked
        expr: max by (swarm, member, name) (starling_condition{code="release_blocked"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A robot is still on a release that was rolled back and blocked."
          next: "starling rollout explain ROBOT shows why the robot does not roll back. If there is no earlier release, ship a fix."
      - alert: StarlingReleaseAbandoned
        expr: max by (swarm, member, name) (starling_condition{code="release_abandoned"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A robot is still on the release of a rollout that was replaced or has expired."
          next: "Run the starling rollback command that starling status suggests, or ship a newer release."
      - alert: StarlingReleaseUnknown
        expr: max by (swarm, member, name) (starling_condition{code="release_unknown"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A robot runs a release that is not in this node's list of signed releases."
          next: "If another operator has shipped it, switch on that laptop. Otherwise ship a release, and check whether a key was stolen."
      - alert: StarlingStateVolatile
        expr: max by (swarm, member, name) (starling_condition{code="state_volatile"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A robot keeps its releases in memory, so a reboot undoes every update."
          next: "Move the node's directory to a persistent partition."
      - alert: StarlingSettingsLeftBehind
        expr: max by (swarm, member, name) (starling_condition{code="settings_left_behind"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A robot has joined again under a new name, and lacks the settings of its earlier name."
          next: "Revoke the new name, run starling node replace with the earlier name, and join with that invite."
      - alert: StarlingPackagesMissing
        expr: max by (swarm, member, name) (starling_condition{code="packages_missing"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A robot defers a release, because it lacks a system package or has an older library."
          next: "Run the apt command of the warning on the robot, or build the release on the robot's distribution."
      - alert: StarlingSecretsExposed
        expr: max by (swarm, member, name) (starling_condition{code="secrets_exposed"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A robot that was revoked or replaced has received secrets that are still in use."
          next: "Change each secret at the service that accepts it. Then run starling secret set NAME and starling config apply."
      - alert: StarlingSettingsOutdated
        expr: max by (swarm, member, name) (starling_condition{code="settings_outdated"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: info}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A robot's name or labels have changed, and it still has the settings for the earlier ones."
          next: "Run starling config apply on the operator's laptop."
      - alert: StarlingSettingsUnchecked
        expr: max by (swarm, member, name) (starling_condition{code="settings_unchecked"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}The operator's node cannot read the active settings, so it cannot tell which secrets need attention."
          next: "Switch on a robot or the laptop that applied the settings."
      - alert: StarlingFormerComponent
        expr: max by (swarm, member, name) (starling_condition{code="former_component"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A program is still running although its component was removed from robot.yaml, or its driver or directory was changed."
          next: "Restore the component, or run starling program stop NAME."
      - alert: StarlingRobotFormerComponent
        expr: max by (swarm, member, name) (starling_condition{code="robot_former_component"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A robot still runs the program of a component that was removed or reconfigured."
          next: "On that robot, restore the component, or run starling program stop NAME."
      - alert: StarlingNodeCrashed
        expr: max by (swarm, member, name) (starling_condition{code="node_crashed"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A member's node has crashed in the last 24 hours. The alert has the count. The programs have kept running."
          next: "Run starling preserve NAME, and attach robot/daemon/crash.txt to a bug report."
      - alert: StarlingWindowUnusable
        expr: max by (swarm, member, name) (starling_condition{code="window_unusable"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A robot does not activate a release, because it cannot trust its clock, or because its update window and the plan's never overlap."
          next: "starling rollout explain ROBOT shows the cause. Correct the robot's clock, or one of the windows."
      - alert: StarlingNoInodes
        expr: max by (swarm, member, name) (starling_condition{code="no_inodes"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A robot's disk has too few free inodes for a release, or almost none at all."
          next: "Find the file system with df -i. Delete small files there, or ship a release with fewer files."
      - alert: StarlingTooOld
        expr: max by (swarm, member, name) (starling_condition{code="too_old"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}This build does not support the swarm's feature level."
          next: "Update Starling on this machine."
      - alert: StarlingClockWrong
        expr: max by (swarm, member, name) (starling_condition{code="clock"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}The clock of the operator's laptop is wrong."
          next: "Run sudo timedatectl set-ntp true."
      - alert: StarlingRenewalDue
        expr: max by (swarm, member, name) (starling_condition{code="renew"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}Within about six months, the swarm can add no more members or replace no more voters. A re-bootstrap resets both limits."
          next: "Run starling bootstrap --renew on the operator's laptop."
      - alert: StarlingRootVersions
        expr: max by (swarm, member, name) (starling_condition{code="root_versions"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}Keys have changed so often that the trust metadata is near its limit of root versions or of changes of owners."
          next: "Below feature level 7, update Starling and run starling swarm upgrade. Otherwise change keys less often."
      - alert: StarlingAuditLog
        expr: max by (swarm, member, name) (starling_condition{code="audit_log"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}Within about six months, this machine's audit log is full and deletes records that are younger than audit.keep (ten years)."
          next: "Raise audit.size or free disk space. To accept the deletion, lower audit.keep."
      - alert: StarlingInstallsNothing
        expr: max by (swarm, member, name) (starling_condition{code="installs_nothing"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}This machine joined as a robot, but its configuration has base: true."
          next: "Run starling adopt UNIT, or set base: false and restart the node."
      - alert: StarlingRobotNotReporting
        expr: max by (swarm, member, name) (starling_condition{code="runs_nothing"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}An online robot sends no health reports."
          next: "Run sudo starling status on that robot."
      - alert: StarlingDiskUnwritable
        expr: max by (swarm, member, name) (starling_condition{code="disk_refuses"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A disk is full or read-only, so no release can be installed."
          next: "Free disk space or remount the disk. Replace a disk that keeps turning read-only."
      - alert: StarlingDiskReserveUsed
        expr: max by (swarm, member, name) (starling_condition{code="disk_full"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}This machine's disk was full, and the node has used its emergency reserve."
          next: "Free disk space; starling store gc may help."
      - alert: StarlingDiskBelowReserve
        expr: max by (swarm, member, name) (starling_condition{code="disk_reserve"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}This machine has less free disk space than its reserve, so it downloads no release."
          next: "Free disk space, or lower reserve."
      - alert: StarlingDiskUsageUnknown
        expr: max by (swarm, member, name) (starling_condition{code="disk"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}The free disk space of this machine cannot be determined."
          next: "Check the disk of the node's directory."
      - alert: StarlingRobotFull
        expr: max by (swarm, member, name) (starling_condition{code="robot_full"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A robot lacks the disk space for a release."
          next: "Free disk space on the robot, or lower its reserve."
      - alert: StarlingBaseIncomplete
        expr: max by (swarm, member, name) (starling_condition{code="base_incomplete"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A base station or voting laptop cannot download a current release, because its disk is full or no online member has the image."
          next: "Free disk space, switch on the laptop that shipped the release, or run starling release import FILE.star on the base station."
      - alert: StarlingImageAdded
        expr: max by (swarm, member, name) (starling_condition{code="image_added"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: info}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A program writes files into its release's directory, and the next release discards them."
          next: "Change the program to write to $STARLING_DATA."
      - alert: StarlingImageChanged
        expr: max by (swarm, member, name) (starling_condition{code="image_changed"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A program has modified the files of its release, so other robots cannot download those files from this robot."
          next: "Change the program to write to $STARLING_DATA."
      - alert: StarlingDataNotRestored
        expr: max by (swarm, member, name) (starling_condition{code="data_not_restored"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A robot has rolled back without restoring its program's data, because the backup was missing or damaged. The condition ends when a later update is committed."
          next: "Read the robot's log, and repair the data in $STARLING_DATA."
      - alert: StarlingStoreDamaged
        expr: max by (swarm, member, name) (starling_condition{code="store_damaged"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}An image in this machine's store is damaged or incomplete."
          next: "Run starling store verify, and import the release again."
      - alert: StarlingRecordDamaged
        expr: max by (swarm, member, name) (starling_condition{code="record_damaged"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}This machine's update record was found damaged within the last hour."
          next: "Check the disk."
      - alert: StarlingVotingEnded
        expr: max by (swarm, member, name) (starling_condition{code="voting_ended"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}This machine's Raft replica has stopped after an error."
          next: "Read the node's log."
      - alert: StarlingImageDamaged
        expr: max by (swarm, member, name) (starling_condition{code="image_damaged"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}An installed image was found damaged within the last hour, and could not be repaired."
          next: "Run starling release import FILE.star, and check the disk."
      - alert: StarlingImageRepaired
        expr: max by (swarm, member, name) (starling_condition{code="image_mended"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A damaged image was repaired within the last hour."
          next: "Check the disk, which may be failing."
      - alert: StarlingJoinRefused
        expr: max by (swarm, member, name) (starling_condition{code="not_let_in"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A robot tried to join with an invalid invite within the last hour."
          next: "Run starling invite, and join the robot with the new invite."
      - alert: StarlingNameTaken
        expr: max by (swarm, member, name) (starling_condition{code="name_taken"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: info}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}Within the last hour, a robot requested the name of another member."
          next: "Set name in its robot.yaml, and restart its node."
      - alert: StarlingNotPublished
        expr: max by (swarm, member, name) (starling_condition{code="not_published"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A release or a change of keys did not reach the voters within the last hour."
          next: "Repeat the command."
      - alert: StarlingMetricsMissing
        expr: max by (swarm, member, name) (starling_condition{code="metrics_missing"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}A metric source returns no values, or a threshold's metric has no valid value."
          next: "starling metrics ROBOT shows the cause. Check the source, and measure in robot.yaml or in the release."
      - alert: StarlingAlertsUnsaved
        expr: max by (swarm, member, name) (starling_condition{code="alerts_unsaved"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}The alert state cannot be saved, so a restart may repeat messages."
          next: "Check the disk of the node's directory."
      - alert: StarlingPrometheusPort
        expr: max by (swarm, member, name) (starling_condition{code="prometheus_port"} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.member }}{{ . }}: {{ end }}The Prometheus endpoint cannot listen on its address."
          next: "Stop the program that uses the port, or change prometheus.listen."
  # End of the generated rules.
