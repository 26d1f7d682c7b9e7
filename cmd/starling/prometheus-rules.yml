# Alerting rules for a Prometheus that scrapes nodes of Starling.
#
# What is about the swarm is taken from one node that hears all members, the operator's or a
# base: scrape one. What is about a robot comes from the robot, or from that node if the robot
# is not scraped.
groups:
  - name: starling-swarm
    rules:
      # The nodes that hear all members, with their swarm.
      - record: starling:watcher
        expr: max by (job, instance, swarm) (starling_node_info and on (job, instance) starling_member_up)

      - alert: StarlingNotWatched
        expr: absent(starling:watcher)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: No operator's node and no base is scraped, so nothing is known of the swarm.
          next: "Start one with prometheus: true in its configuration."

      - alert: StarlingRobotSilent
        expr: min by (swarm, member) (starling_member_silent{role!="operator"} * on (job, instance) group_left (swarm) starling:watcher) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} has been silent for 10 minutes, and said no goodbye."
          next: "Look for it; if it is gone for good: starling node revoke {{ $labels.member }}"

      - alert: StarlingQuorumInDanger
        expr: max by (swarm) ((starling_deciding_on == starling_deciding_needed < starling_deciding_seats) * on (job, instance) group_left (swarm) starling:watcher)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} deciding robots are on: with one less nothing new can start."
          next: Switch on a deciding robot that is off; starling status names them.

      # Not while nobody is heard: then all are switched off, or StarlingRobotSilent tells.
      - alert: StarlingQuorumLost
        expr: |
          max by (swarm) (
            (starling_deciding_on < starling_deciding_needed and on (job, instance) starling_members{state="alive"} > 1)
            * on (job, instance) group_left (swarm) starling:watcher)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Only {{ $value }} deciding robots are on: nothing new can start."
          next: Switch on a deciding robot that is off; starling status names them.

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
          next: "When it is safe: starling freeze --clear"

      - alert: StarlingTrustAges
        expr: max by (swarm, code) (starling_warning{code=~"trust_expires|trust_expired"} * on (job, instance) group_left (swarm) starling:watcher)
        labels: {severity: warning}
        annotations:
          summary: The trust metadata expires soon, or has expired.
          next: "On the operator's laptop: starling key renew"

      # What the node has found out for robots that are not scraped, and about members that lie.
      - alert: StarlingMemberAlert
        expr: |
          max by (swarm, rule, member, name) (starling_alert{rule="lies"} * on (job, instance) group_left (swarm) starling:watcher)
          or (max by (swarm, rule, member, name) (starling_alert{rule=~"battery|disk|threshold"} * on (job, instance) group_left (swarm) starling:watcher)
              unless on (swarm, member) starling_node_info)
        labels: {severity: warning}
        annotations:
          summary: The alert {{ $labels.rule }} is on{{ with $labels.member }} for {{ . }}{{ end }}.
          next: starling alerts

  - name: starling-machines
    rules:
      # The values of the last quarter of an hour, with the member's name.
      - record: starling:measured
        expr: (starling_measured and starling_measured_age_seconds < 900) * on (job, instance) group_left (swarm, member) starling_node_info

      - alert: StarlingBatteryLow
        expr: starling:measured{metric="battery_percent"} < 15
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The battery of {{ $labels.member }} is at {{ $value | printf "%.0f" }} %.
          next: Charge it.

      - alert: StarlingDiskFull
        expr: starling:measured{metric="disk_percent"} > 95
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.member }} is {{ $value | printf "%.0f" }} % full.
          next: Make room there; starling store gc on that machine may help.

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
          summary: The alerts of {{ $labels.member }} do not get out by its command or webhook.
          next: "On that machine: starling alerts test"
