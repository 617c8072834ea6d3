apiVersion: v2
name: assize
description: An event engine for state that must never be wrong
version: 0.5.0
appVersion: 0.5.0
