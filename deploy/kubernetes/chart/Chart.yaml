apiVersion: v2
name: kapacitor
description: Farad, a clustered server for Kapacitor's tasks and alerts
version: 0.6.0
appVersion: 0.6.0
