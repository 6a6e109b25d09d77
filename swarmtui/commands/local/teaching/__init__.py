"""Finds lessons and plays them on a temporary cluster.

catalogue    finds and loads lessons
own_cluster  creates a lesson's cluster
player       runs the steps
readings     reads the variables from the cluster; `visitor` requests a service's page
referee      judges the student's turn in an exercise
"""
